// Reads a member's flags back from its container.

import { MEMBER_ARGS_VARIABLE } from '../../../lib/contracts/application.ts'

export interface FlaggedContainer {
  readonly name?: string
  readonly args?: readonly string[]
  readonly env?: readonly { readonly name: string; readonly value?: string }[]
}

/** An application's `args` are its own, and its member's flags are in a variable. */
export function memberFlagOf(
  container: FlaggedContainer | undefined,
  flag: string,
): string | undefined {
  const variable = container?.env?.find(({ name }) => name === MEMBER_ARGS_VARIABLE)
  const words = variable === undefined ? container?.args : variable.value?.split('"')
  return words?.find((word) => word.startsWith(`${flag}=`))?.slice(flag.length + 1)
}

export function hasMemberFlag(container: FlaggedContainer | undefined, flag: string): boolean {
  return memberFlagOf(container, flag) !== undefined
}

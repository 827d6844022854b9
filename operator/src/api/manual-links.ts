// Links from messages to the manual. docs/operator.md has an entry with the meaning and remedy of
// each reason, and a test checks that.

/** Returns the URL of the entry for `reason` in the manual at `docsUrl`. */
export function manualLinkFor(reason: string, docsUrl: string): string {
  return `${docsUrl}/operator.md#${reason.toLowerCase()}`
}

const MANUAL_LINK = / \(see (\S+\/operator\.md#[a-z]+)\)$/

/** Returns the URL that {@link withManualLink} has appended, if any. */
export function manualLinkIn(message: string): string | undefined {
  return MANUAL_LINK.exec(message)?.[1]
}

/** Returns `message` without its link, because events append their own. */
export function withoutManualLink(message: string): string {
  return message.replace(MANUAL_LINK, '')
}

/**
 * Returns `message` with the link for `reason` in place of any other, or with no link if there is
 * no `docsUrl`.
 */
export function withManualLink(
  message: string,
  reason: string,
  docsUrl: string | undefined,
): string {
  const text = withoutManualLink(message)
  return docsUrl === undefined ? text : `${text} (see ${manualLinkFor(reason, docsUrl)})`
}

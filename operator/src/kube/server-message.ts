// Translates the refusals that the API server distinguishes only by their text. No other module of
// the operator or the plugin interprets the message of an error response.

const REFUSALS = [
  ['webhookFailed', /failed calling webhook/],
  ['permissionMissing', /cannot \w+ (resource|path)/],
  ['quotaExceeded', /exceeded quota/],
  ['immutable', /immutable when `immutable` is set/],
  ['notExpandable', /must support resize/],
  ['unknownField', /unknown field|field not declared in schema/],
  ['objectMissing', /" not found$/],
] as const

export type RefusalKind = (typeof REFUSALS)[number][0]

export function refusalKindOf(serverMessage: string): RefusalKind | undefined {
  return REFUSALS.find(([, pattern]) => pattern.test(serverMessage))?.[0]
}

/** A failed server-side apply lists no causes, and names the fields only in its message. */
export function fieldPathsIn(serverMessage: string): readonly string[] {
  return serverMessage.match(/\b(?:spec|metadata)\.[^\s:]+/g) ?? []
}

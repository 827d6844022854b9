// The contents of a JWT, which a call carries from the interceptor that verifies it to its method.

/** The claims of a token whose signature is good. Each use must still check the expiry. */
export interface VerifiedToken {
  readonly caller: { readonly user: string; readonly revision: number; readonly isPinned?: boolean }
  readonly expiresMs: number
}

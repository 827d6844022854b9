// MicroTime, the timestamp format of Leases and Events.

/** The API server requires six fractional digits, and a JavaScript date has three. */
export function microTime(wallMs: number): string {
  return new Date(wallMs).toISOString().replace(/\.(\d{3})Z$/, '.$1000Z')
}

// A member's client and probe ports refuse a REST request with ROUTE_NOT_FOUND, as the REST API does
// for a route that it lacks. Only the beginning of `detail` tells them apart. Released members send
// it and released commands read it, so it is part of the protocol and must not be reworded.

const PREFIX = 'this port serves'

export function otherPortDetail(served: string): string {
  return `${PREFIX} ${served}`
}

export function isFromOtherPort({ detail }: { readonly detail: string }): boolean {
  return detail.startsWith(PREFIX)
}

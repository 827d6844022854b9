// Loaded into member processes before their own code: the name of member N resolves to the loopback address `POD_NETWORK.N+1`,
// and no other name resolves at all.

import dns, { type LookupAddress, type LookupOptions } from 'node:dns'
import { syncBuiltinESMExports } from 'node:module'
import { isIP } from 'node:net'

type Callback = (error: Error | null, address?: string | LookupAddress[], family?: number) => void

function lookup(host: string, options: LookupOptions, callback: Callback): void {
  const ordinal = /^demo-(\d+)\.demo-peer\.[^.]+\.svc\.cluster\.local$/.exec(host)?.[1]
  if (ordinal === undefined && isIP(host) === 0) {
    process.nextTick(callback, Object.assign(new Error(host), { code: 'ENOTFOUND' }))
    return
  }
  const address =
    ordinal === undefined ? host : `${process.env['POD_NETWORK']}.${Number(ordinal) + 1}`
  process.nextTick(callback, null, options.all === true ? [{ address, family: 4 }] : address, 4)
}

Object.assign(dns, { lookup })
syncBuiltinESMExports()

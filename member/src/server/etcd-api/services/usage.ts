// Tells a program how much room the store has left. etcd's Status cannot, because its sizes include
// history and disposable keys, which give way to new data.

import {
  decodeUsageRequest,
  type UsageRequest,
  writeUsageResponse,
} from '../../../wire/machines.gen.ts'
import { unary } from '../unary.ts'

export const usage = unary<UsageRequest>({
  decode: decodeUsageRequest,
  begin(call, member) {
    const { store, durableBytes } = member.stateMachine
    const w = call.newResponse(store.revision)
    writeUsageResponse(w, {
      header: undefined,
      durableBytes,
      quotaBytes: member.status().quotaBytes ?? 0,
    })
    call.respond(w)
  },
})

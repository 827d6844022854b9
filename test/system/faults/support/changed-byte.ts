// A member that flips one bit of a value in its memory when the test sends it the key.

import { main } from '../../../../member/src/main.ts'
import { MemberHost } from '../../../../member/src/store/node/host.ts'

// oxlint-disable-next-line typescript/unbound-method -- it is called with its object below.
const { attach } = MemberHost.prototype
MemberHost.prototype.attach = function (member) {
  attach.call(this, member)
  process.on('message', (key: string) => {
    member.stateMachine.store.get(Buffer.from(key))!.value[0]! ^= 1
  })
}

process.exit(await main(process.argv.slice(2)))

// A member that has loaded this module flips one bit of a value in its memory when the test sends
// it the key.

import { MemberHost } from '../../../member/src/node/host.ts'

// oxlint-disable-next-line typescript/unbound-method -- it is called with its object below.
const { attach } = MemberHost.prototype
MemberHost.prototype.attach = function (member) {
  attach.call(this, member)
  process.on('message', (key: string) => {
    member.stateMachine.store.get(Buffer.from(key))!.value[0]! ^= 1
  })
}

// The log lines that other code reacts to. A line has no identifier but its message, so its writer
// and its readers take the message from here, and a rewording changes no behaviour.

export const LOG_EVENTS = {
  roleChanged: 'role changed',
  statesDiffer: 'members hold different states',
  startFailed: 'start failed',
  diskFull: 'no space left on the disk, waiting for it',
  clockSkew: 'the clock differs from the cluster time: check NTP',
  memberSlow: 'this member is much slower than its peers',
  hostsNotCertified: 'certificate is not valid for advertised hosts',
  weakCertificates: 'certificates will be refused or distrusted',
  unusableCertificates: 'new certificates cannot be used, keeping the previous ones',
  openWrites: 'serving writes on every address without TLS or users',
  clientRejected: 'rejected connection on client endpoint',
  peerRejected: 'rejected connection on peer endpoint',
} as const

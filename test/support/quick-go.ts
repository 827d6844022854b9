// The environment of the Go programs that tests start (kube-apiserver, etcd, kubectl, Helm). By default these spend a third
// of their time on collecting memory and on threads that look for work.

/** Memory is collected seldom, and one thread runs at a time. */
export const QUICK_GO = { GOGC: '300', GOMAXPROCS: '1' } as const

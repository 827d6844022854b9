// The environment of the Go programs that tests start (kube-apiserver, etcd, kubectl, Helm). By
// default they spend a third of their time on garbage collection and on threads that spin for work.

/** Garbage is collected less often, and one thread runs at a time. */
export const QUICK_GO = { GOGC: '300', GOMAXPROCS: '1' } as const

// The programs that import this take three ports for each member as their arguments.

const ports = process.argv.slice(2)
const address = (index) => `127.0.0.1:${ports[index]}`
const places = Array.from({ length: ports.length / 3 }, (_, i) => ({
  name: `n${i + 1}`,
  dataDir: `data/${ports[3 * i]}`,
  clientUrl: `http://${address(3 * i)}`,
  peerUrl: `http://${address(3 * i + 1)}`,
  apiAddr: address(3 * i + 2),
}))
const initialCluster = Object.fromEntries(places.map(({ name, peerUrl }) => [name, peerUrl]))

export const MEMBERS = places.map((place) => ({ ...place, initialCluster }))
export const PATIENT = { timeoutMs: 60_000 }

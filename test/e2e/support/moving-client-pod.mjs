// A client of two stores, OLD and NEW, through their JSON gateways. Its argument selects what it does:
//
//   seed   gives OLD a leased key, the users root and shop, and turns authentication on
//   write  writes new keys as shop to both stores in turn, and prints each acknowledged write
//   list   prints the keys and the lease's TTL that root sees in the store that the next argument names

const [mode, named] = process.argv.slice(1)
const { ROOT_PASSWORD } = process.env
const SHOP = { name: 'shop', password: 'the password of shop' }
const SHOP_KEYS = { key: btoa('shop/'), range_end: btoa('shop0') }
const LEASE = 7

async function ask(store, path, body, token) {
  const response = await fetch(`${process.env[store]}/v3/${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
    headers: token === undefined ? {} : { authorization: token },
    signal: AbortSignal.timeout(5000),
  })
  const text = await response.text()
  if (!response.ok) throw new Error(`${path}: ${text}`)
  return JSON.parse(text)
}

async function logIn(store, account) {
  return (await ask(store, 'auth/authenticate', account)).token
}

async function seed() {
  const perm = { permType: 'READWRITE', ...SHOP_KEYS }
  for (const [path, body] of [
    ['lease/grant', { ID: LEASE, TTL: 3600 }],
    ['kv/put', { key: btoa('shop/leased'), lease: LEASE }],
    ['auth/user/add', SHOP],
    ['auth/role/add', { name: 'shop' }],
    ['auth/role/grant', { name: 'shop', perm }],
    ['auth/user/grant', { user: 'shop', role: 'shop' }],
    ['auth/user/add', { name: 'root', password: ROOT_PASSWORD }],
    ['auth/user/grant', { user: 'root', role: 'root' }],
    ['auth/enable', {}],
  ])
    await ask('OLD', path, body)
}

async function write() {
  const tokens = {}
  const refusals = {}
  for (let n = 0; ; n++) {
    const store = n % 2 === 0 ? 'OLD' : 'NEW'
    try {
      // Each login costs the store a bcrypt hash, so they are rare.
      if (n % 10 < 2) tokens[store] ??= await logIn(store, SHOP)
      if (tokens[store] !== undefined) {
        await ask(store, 'kv/put', { key: btoa(`shop/${n}`) }, tokens[store])
        console.log(`written ${store} shop/${n} ${Date.now()}`)
      }
    } catch ({ message }) {
      if (message !== refusals[store]) console.log(`refused ${store} ${message}`)
      refusals[store] = message
      if (!/corrupt cluster|permission denied/.test(message)) tokens[store] = undefined
    }
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
}

async function list() {
  const token = await logIn(named, { name: 'root', password: ROOT_PASSWORD })
  const { kvs } = await ask(named, 'kv/range', SHOP_KEYS, token)
  const { grantedTTL } = await ask(named, 'lease/timetolive', { ID: LEASE }, token)
  console.log(JSON.stringify({ keys: kvs.map(({ key }) => atob(key)), grantedTTL }))
}

await { seed, write, list }[mode]()

// The chat's page. It sends over HTTP and receives over a WebSocket.

const $ = (id) => document.getElementById(id)
const socket = io({ transports: ['websocket'] })

/** Returns the response, or shows why the request failed and returns undefined. */
async function request(path, body) {
  const headers = { 'content-type': 'application/json' }
  try {
    const response = await fetch(
      path,
      body && { method: 'POST', headers, body: JSON.stringify(body) },
    )
    if (!response.ok) throw new Error(await response.text())
    $('error').textContent = ''
    return response
  } catch (error) {
    $('error').textContent = error.message
    return undefined
  }
}

function onSubmit(form, path, done) {
  form.addEventListener('submit', async (event) => {
    event.preventDefault()
    if (!(await request(path, Object.fromEntries(new FormData(form))))) return
    form.reset()
    done?.()
  })
}

onSubmit($('login'), 'login', () => socket.connect())
onSubmit($('send'), 'messages')
$('logout').addEventListener('click', () => void request('logout', {}))

socket.on('welcome', async ({ user, instance }) => {
  $('status').textContent = `You are ${user}, connected to ${instance}.`
  $('login').hidden = true
  $('chat').hidden = false
  for (const message of (await (await request('messages'))?.json()) ?? []) show(message)
  const stats = await (await request('stats'))?.json()
  if (stats)
    $('stats').textContent = `Accounts: ${stats.accounts}, as counted by ${stats.countedBy}.`
})

socket.on('message', show)

/** A message may arrive both live and with the history, in either order. */
function show({ id, user, text }) {
  const next = [...$('messages').children].find(({ value }) => value >= id)
  if (next?.value === id) return
  const item = document.createElement('li')
  item.value = id
  // Unlike innerHTML, textContent does not interpret what a user wrote.
  item.textContent = `${user}: ${text}`
  $('messages').insertBefore(item, next ?? null)
  if ($('messages').children.length > 200) $('messages').firstChild.remove()
  item.scrollIntoView({ block: 'nearest' })
}

// The socket reconnects by itself unless the server has turned it away.
for (const event of ['connect_error', 'disconnect']) {
  socket.on(event, () => {
    $('status').textContent = socket.active ? 'Reconnecting…' : 'Log in, or choose a new name.'
    if (socket.active) return
    $('login').hidden = false
    $('chat').hidden = true
    $('messages').replaceChildren()
  })
}

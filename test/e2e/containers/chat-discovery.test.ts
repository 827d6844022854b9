// examples/chat runs under Docker Compose with its two variables, and goes through deploys while a
// user keeps logging in. The nightly tier adds the longer ones.

import { randomBytes } from 'node:crypto'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../support/command.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { hasS3Server, S3_BUCKET, S3_KEYS, S3_SERVER } from '../../support/s3-server.ts'
import {
  CHAT,
  CHAT_IMAGE,
  ChatChecks,
  STATUS_COMMAND,
  USER_COMMAND,
} from '../support/chat-deploys.ts'

const env = {
  RAFTBASE_SECRET: randomBytes(32).toString('hex'),
  // Only compose.archive.yaml passes these on.
  RAFTBASE_ARCHIVE: `s3://${S3_BUCKET}/chat`,
  AWS_ENDPOINT_URL: 'http://storage:7070',
  AWS_ACCESS_KEY_ID: S3_KEYS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: S3_KEYS.secretAccessKey,
}
/** Each is laid over the example's compose.yaml. The host name hides the service's alias in /etc/hosts. */
const DISKS = {
  'a shared volume': 'services: { chat: { hostname: chat-instances } }',
  'volumes of their own': 'services: { chat: { volumes: !override [/app/data] } }',
  'no disks': 'services: { chat: { volumes: !reset [] } }',
}

async function run(command: string, args: readonly string[], input = ''): Promise<string> {
  const options = { timeoutMs: 540_000, cwd: CHAT, env, input }
  const { code, stdout, stderr } = await runCommand(command, args, options)
  if (code !== 0) throw new Error(`${command} ${args.join(' ')} ended with ${code}\n${stderr}`)
  return stdout
}

const docker = (...args: string[]): Promise<string> => run('docker', args)

async function deployChat(disks: keyof typeof DISKS) {
  const project = `raftbase-chat-${randomBytes(4).toString('hex')}`
  const user = `${project}-user`
  const compose = (...args: string[]): Promise<string> =>
    run('docker', ['compose', '-p', project, '-f=compose.yaml', '-f=-', ...args], DISKS[disks])
  const containers = async () => (await compose('ps', '--quiet')).trim().split('\n')
  const scale = (count: number) => compose('up', '-d', '--no-recreate', `--scale=chat=${count}`)
  /** A container that needs too long exits with 137. Only an idle machine is held to ten seconds. */
  const remove = async (ids: readonly string[]): Promise<void> => {
    await docker('stop', '-t', IS_NIGHTLY ? '10' : '60', ...ids)
    expect(await docker('wait', ...ids)).toBe('0\n'.repeat(ids.length))
    await docker('rm', '--volumes', ...ids)
  }
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.log(await compose('logs'))
    await docker('rm', '--force', user)
    await compose('down', '--volumes')
  })
  await scale(3)
  const beside = [`--name=${user}`, `--network=${project}_default`, '--env=CHAT=chat']
  await docker('run', '--detach', ...beside, CHAT_IMAGE, ...USER_COMMAND)
  const checks = new ChatChecks({
    userLog: () => docker('logs', user),
    status: async () => docker('exec', (await containers())[0]!, ...STATUS_COMMAND),
  })
  await checks.after('planned')
  return { compose, containers, scale, remove, checks }
}

beforeAll(async () => {
  await run('make', ['-C', '../..', 'example-image', 'EXAMPLE=chat'])
})

const kinds = IS_NIGHTLY
  ? (Object.keys(DISKS) as (keyof typeof DISKS)[])
  : ['a shared volume' as const]

test.for(kinds)('instances with %s survive deploys', { timeout: 900_000 }, async (disks) => {
  const { compose, containers, scale, remove, checks } = await deployChat(disks)
  const old = await containers()
  await scale(6)
  await expect
    .poll(async () => (await compose('logs')).match(/listens on/g), { timeout: 60_000 })
    .toHaveLength(6)
  await remove(old)
  await checks.after('planned')

  if (disks !== 'no disks') {
    await compose('up', '-d', '--force-recreate', '--scale=chat=3')
    await checks.after('outage')
  }
  if (!IS_NIGHTLY) return

  for (const id of await containers()) {
    await remove([id])
    await scale(3)
  }
  await checks.after('planned')

  const voters = await containers()
  await scale(5)
  await checks.after('planned')
  await remove(voters.slice(1))
  await checks.after('planned')

  await scale(4)
  await checks.after('planned')
  await docker('rm', '--force', '--volumes', voters[0]!)
  await checks.after('outage')
})

test.runIf(hasS3Server('the chat with an archive'))(
  'the messages survive down --volumes [nightly]',
  { timeout: 900_000 },
  async () => {
    const project = `raftbase-chat-${randomBytes(4).toString('hex')}`
    const storage = `${project}-storage`
    const files = ['-f=compose.yaml', '-f=compose.archive.yaml', '-f=-']
    const network = `networks: { default: { name: ${project}, external: true } }`
    const compose = (...args: string[]) =>
      run('docker', ['compose', '-p', project, ...files, ...args], network)
    await docker('network', 'create', project)
    onTestFinished(async ({ task }) => {
      if (task.result?.state === 'fail') console.log(await compose('logs'))
      await compose('down', '--volumes')
      await docker('rm', '--force', storage)
      await docker('network', 'rm', project)
    })
    const place = [`--name=${storage}`, `--network=${project}`, '--network-alias=storage']
    const server = `mkdir -p /data/${S3_BUCKET} /meta && exec /server --quiet --access "$0" --secret "$1" posix --sidecar=/meta /data`
    const command = ['sh', '-c', server, S3_KEYS.accessKeyId, S3_KEYS.secretAccessKey]
    await docker(
      'run',
      '--detach',
      ...place,
      `--volume=${S3_SERVER}:/server:ro`,
      CHAT_IMAGE,
      ...command,
    )

    const headers = { 'content-type': 'application/json', cookie: '' }
    const said: { text: string }[] = []
    for (const text of ['one', 'two', 'three']) {
      await compose('up', '--detach')
      await expect
        .poll(async () => (await compose('logs')).match(/listens on/g), {
          timeout: 90_000,
          interval: 1000,
        })
        .toHaveLength(3)
      const url = `http://${(await compose('port', 'chat', '3000')).trim()}`
      const post = (path: string, body: object) =>
        fetch(url + path, { method: 'POST', headers, body: JSON.stringify(body) })
      if (said.length === 0) {
        const login = await post('/login', { user: 'ada', password: 'correct horse' })
        headers.cookie = login.headers.get('set-cookie')!.split(';')[0]!
      }
      expect((await compose('logs')).includes('It stopped in order')).toBe(said.length > 0)
      expect(await (await fetch(`${url}/messages`, { headers })).json()).toMatchObject(said)
      expect((await post('/messages', { text })).status).toBe(204)
      said.push({ text })
      await compose('down', '--volumes')
    }
  },
)

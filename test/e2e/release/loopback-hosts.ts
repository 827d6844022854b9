// The hosts that a release is published to, on loopback: a container registry, an npm registry
// and a download server. None of them forwards a request anywhere.

import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { basename, join } from 'node:path'
import { ROOT } from '../../support/documents.ts'
import { TestProcess } from '../../support/test-process.ts'

const VERDACCIO = 'node_modules/.cache/raftbase-npm-registry/node_modules/.bin/verdaccio'

export class LoopbackHosts {
  readonly #directory: string
  readonly #cleanup: AsyncDisposableStack

  /** The hosts keep their data in `directory`, and stop when `cleanup` is disposed. */
  constructor(directory: string, cleanup: AsyncDisposableStack) {
    this.#directory = directory
    this.#cleanup = cleanup
  }

  /**
   * With `networkOfPid`, this serves the same storage on the loopback of that process. A kind node
   * then pulls an image from the very address that it was pushed to.
   */
  async startContainerRegistry(port: number, networkOfPid = process.pid): Promise<void> {
    const configuration = this.#write('registry.json', {
      version: '0.1',
      storage: { filesystem: { rootdirectory: join(this.#directory, 'images') } },
      http: { addr: `127.0.0.1:${port}` },
    })
    const args = ['--net', `--target=${networkOfPid}`, 'docker-registry', 'serve', configuration]
    await this.#start('nsenter', args, 'listening on')
  }

  /** Returns the token that publishing requires. */
  async startNpmRegistry(port: number): Promise<string> {
    const configuration = this.#write('verdaccio.yaml', {
      listen: `127.0.0.1:${port}`,
      storage: './packages',
      auth: { htpasswd: { file: './htpasswd' } },
      packages: { '**': { access: '$all', publish: '$authenticated' } },
      web: { enable: false },
    })
    await this.#start(join(ROOT, VERDACCIO), ['--config', configuration], 'http address')
    const response = await fetch(`http://127.0.0.1:${port}/-/user/org.couchdb.user:rehearsal`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ name: 'rehearsal', password: 'rehearsal' }),
    })
    if (!response.ok) throw new Error(`cannot create an npm user: ${await response.text()}`)
    return ((await response.json()) as { readonly token: string }).token
  }

  /** Serves the files of the directory `assets` below `url`, as a GitHub release does. */
  async startDownloads(url: string, assets: string): Promise<void> {
    const { port, pathname } = new URL(url)
    const server = createServer((request, response) => {
      const name = basename(request.url!)
      const isAsset = request.url === `${pathname}/${name}` && existsSync(join(assets, name))
      if (isAsset) response.end(readFileSync(join(assets, name)))
      else response.writeHead(404).end()
    })
    await once(server.listen(Number(port), '127.0.0.1'), 'listening')
    this.#cleanup.use(server)
  }

  #write(name: string, configuration: object): string {
    const path = join(this.#directory, name)
    writeFileSync(path, JSON.stringify(configuration))
    return path
  }

  async #start(command: string, args: readonly string[], readyText: string): Promise<void> {
    const server = new TestProcess(command, args, { stdio: ['ignore', 'pipe', 'pipe'] })
    this.#cleanup.defer(() => server.kill())
    await server.prints(readyText)
  }
}

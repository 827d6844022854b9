// The REST API for tests that send it requests without a socket.

import { type InjectOptions, inject, type Response } from 'light-my-request'
import type { RestServer } from '../../member/src/rest/app.ts'

export type InjectableApp = RestServer & { inject(request: InjectOptions): Promise<Response> }

export function injectable(app: RestServer): InjectableApp {
  return Object.assign(app, {
    async inject(options: InjectOptions) {
      await app.ready()
      return inject((request, response) => app.server.emit('request', request, response), options)
    },
  })
}

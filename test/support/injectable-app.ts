// The REST API for tests that send it requests without a socket.

import type { RestServer } from '../../member/src/rest/app.ts'

export type InjectableApp = RestServer

export function injectable(app: RestServer): InjectableApp {
  return app
}

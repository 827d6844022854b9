// The same routes with sessions for Express and for Fastify, and a browser that keeps their cookie.

import { promisify } from 'node:util'
import { Router } from 'express'
import type { FastifyInstance } from 'fastify'

export const SECRET = 'a secret of at least thirty-two characters'

const userOf = (session: object): unknown => Reflect.get(session, 'user') ?? 'nobody'

export function expressRoutes(pause: () => Promise<void>): Router {
  return Router()
    .get('/user', (request, response) => void response.send(userOf(request.session)))
    .get('/login/:user', async (request, response) => {
      await promisify(request.session.regenerate.bind(request.session))()
      Object.assign(request.session, request.params)
      await promisify(request.session.save.bind(request.session))()
      response.send('done')
    })
    .get('/logout', async (request, response) => {
      await promisify(request.session.destroy.bind(request.session))()
      response.send('done')
    })
    .get('/redirect', (request, response) => {
      Object.assign(request.session, { user: 'bob' })
      response.redirect('/user')
    })
    .get('/save', (request, response) => {
      Object.assign(request.session, { user: 'bob' }).save()
      response.send('done')
    })
    .get('/file', (request, response, next) => {
      Object.assign(request.session, { user: 'bob' }).save((error) =>
        error ? next(error) : response.sendFile('session-routes.ts', { root: import.meta.dirname }),
      )
    })
    .get('/destroy', (request, response) => {
      request.session.destroy(undefined as never)
      response.send('done')
    })
    .get('/note/:note', async (request, response) => {
      await pause()
      Object.assign(request.session, request.params)
      await promisify(request.session.save.bind(request.session))()
      response.send('done')
    })
    .get('/slow', async (request, response) => {
      await pause()
      Object.assign(request.session, { wasSlow: true })
      response.send('done')
    })
}

export function fastifyRoutes(app: FastifyInstance, pause: () => Promise<void>): void {
  app.get('/user', async (request) => userOf(request.session))
  app.get('/login/:user', async (request) => {
    await request.session.regenerate()
    Object.assign(request.session, request.params)
    return 'done'
  })
  app.get('/logout', async (request) => {
    await request.session.destroy()
    return 'done'
  })
  app.get('/note/:note', async (request) => {
    await pause()
    Object.assign(request.session, request.params)
    return 'done'
  })
  app.get('/slow', async (request) => {
    await pause()
    Object.assign(request.session, { wasSlow: true })
    return 'done'
  })
}

export class Browser {
  cookie: string

  constructor(cookie = '') {
    this.cookie = cookie
  }

  async visit(url: string): Promise<{ status: number; text: string }> {
    const response = await fetch(url, { headers: { cookie: this.cookie } })
    this.cookie = response.headers.getSetCookie()[0]?.split(';')[0] ?? this.cookie
    return { status: response.status, text: await response.text() }
  }
}

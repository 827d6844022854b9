// Starts a Nest application with one throttled route, and resolves with its URL. The decorators
// are called as functions, so that the program needs no compiler.

const { Controller, Get, Module } = require('@nestjs/common')
const { APP_GUARD, NestFactory } = require('@nestjs/core')
const { ThrottlerGuard, ThrottlerModule } = require('@nestjs/throttler')

module.exports = async (storage, throttlers) => {
  class Home {
    greet() {
      return 'welcome'
    }
  }
  Get()(Home.prototype, 'greet', Object.getOwnPropertyDescriptor(Home.prototype, 'greet'))
  Controller()(Home)
  // oxlint-disable-next-line typescript/no-extraneous-class -- a module of Nest is an empty class
  class Application {}
  Module({
    imports: [ThrottlerModule.forRoot({ throttlers, storage })],
    controllers: [Home],
    providers: [{ provide: APP_GUARD, useClass: ThrottlerGuard }],
  })(Application)
  const app = await NestFactory.create(Application, { logger: false, abortOnError: false })
  await app.listen(0, '127.0.0.1')
  return app.getUrl()
}

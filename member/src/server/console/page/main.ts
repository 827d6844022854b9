// The entry point of the page. It polls its member for the state once a second, and displays the
// dashboard or the login form depending on the response.

import type { ConsoleState } from '../state.ts'
import { Api, asFailure, type Failure, type Login } from './api.ts'
import { Dashboard } from './dashboard.ts'
import { button, html, setChildren } from './dom.ts'
import { LoginForm } from './login-form.ts'

const POLL_MS = 1000

class Page {
  readonly #api = new Api()
  readonly #main = document.querySelector('main')!
  readonly #bar = document.querySelector('#bar')!
  #screen: Dashboard | LoginForm | undefined
  /** Ends the pause between two requests. */
  #wake = (): void => {}

  async run(): Promise<never> {
    addEventListener('hashchange', () => this.#dashboard?.followAddress())
    addEventListener('beforeunload', (event) => {
      if (this.#dashboard?.keys.hasUnsavedChanges === true) event.preventDefault()
    })
    for (;;) {
      const { login } = this.#api
      const response = await this.#api.state().catch(asFailure)
      // The response is for a previous login.
      if (login !== this.#api.login) continue
      if (response instanceof Error) this.#showFailure(response)
      else this.#showState(response)
      await new Promise<void>((resolve) => {
        this.#wake = resolve
        setTimeout(resolve, POLL_MS)
      })
    }
  }

  get #dashboard(): Dashboard | undefined {
    return this.#screen instanceof Dashboard ? this.#screen : undefined
  }

  #showState(state: ConsoleState): void {
    if (this.#dashboard !== undefined) return this.#dashboard.show(state)
    const dashboard = new Dashboard(this.#api, state)
    const { login } = this.#api
    const user =
      login &&
      html(
        'span',
        { class: 'user' },
        html('span', {}, login.user),
        button('Log out', () => this.#logOut(), 'quiet'),
      )
    this.#screen = dashboard
    setChildren(this.#bar, dashboard.navigation, user)
    setChildren(this.#main, dashboard.element)
  }

  #showFailure({ code, message }: Failure): void {
    const hadLogin = this.#api.login !== undefined
    if (code === 'UNAUTHENTICATED' || code === 'PERMISSION_DENIED') {
      this.#api.login = undefined
      const form = this.#showLogin()
      if (hadLogin) form.refuse(message)
    } else if (this.#screen instanceof Dashboard) {
      this.#screen.showSilence(code === undefined ? undefined : message)
    } else if (this.#screen === undefined) {
      setChildren(
        this.#main,
        html('p', { class: 'notice bad', role: 'status' }, `${message} This page tries again.`),
      )
    } else if (hadLogin) {
      this.#screen.refuse(`${message} This page tries again.`)
    }
  }

  #showLogin(): LoginForm {
    if (this.#screen instanceof LoginForm) return this.#screen
    const form = new LoginForm((login) => this.#pollAs(login))
    this.#screen = form
    document.title = 'Log in · raftbase'
    setChildren(this.#bar)
    setChildren(this.#main, form.element)
    form.focus()
    return form
  }

  #logOut(): void {
    this.#showLogin()
    this.#pollAs(undefined)
  }

  #pollAs(login: Login | undefined): void {
    this.#api.login = login
    this.#wake()
  }
}

void new Page().run()

// Asks for a user and password when authentication is on. It verifies nothing itself: the next
// request shows whether they are right.

import type { Login } from './api.ts'
import { form, html } from './dom.ts'

export class LoginForm {
  readonly element: HTMLElement
  readonly #user = html('input', { autocomplete: 'username', autocapitalize: 'off', required: '' })
  readonly #password = html('input', {
    type: 'password',
    autocomplete: 'current-password',
    required: '',
  })
  readonly #problem = html('p', { class: 'notice bad', role: 'alert', hidden: '' })

  constructor(onLogin: (login: Login) => void) {
    const submit = (): void => {
      if (this.#user.value.includes(':'))
        return this.refuse('A user with : in its name cannot log in here.')
      this.#problem.hidden = true
      onLogin({ user: this.#user.value, password: this.#password.value })
      this.#password.value = ''
    }
    const warning = 'This page is not served over https: the password is sent unencrypted.'
    this.element = form(
      { class: 'card login' },
      submit,
      html('h1', {}, 'Log in'),
      html('p', { class: 'muted' }, 'Authentication is on in this cluster.'),
      html('label', {}, 'User', this.#user),
      html('label', {}, 'Password', this.#password),
      this.#problem,
      isSecureContext ? undefined : html('p', { class: 'notice warn' }, warning),
      html('button', { class: 'primary' }, 'Log in'),
    )
  }

  focus(): void {
    const field = this.#user.value === '' ? this.#user : this.#password
    field.focus()
  }

  refuse(why: string): void {
    this.#problem.textContent = why
    this.#problem.hidden = false
    this.focus()
  }
}

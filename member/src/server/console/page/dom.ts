// Creates and updates elements. Every string becomes a text node or an attribute value. Nothing
// here parses markup, and the page's content security policy forbids that everywhere else.

type Attributes = Readonly<Record<string, string | number>>
export type Child = Node | string | undefined

export function html<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Attributes = {},
  ...children: readonly Child[]
): HTMLElementTagNameMap[Tag] {
  return filled(document.createElement(tag), attributes, children)
}

export function svg(
  tag: string,
  attributes: Attributes,
  ...children: readonly Child[]
): SVGElement {
  return filled(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children)
}

export function button(label: string, act: () => unknown, kind = ''): HTMLButtonElement {
  const element = html('button', { type: 'button', class: kind }, label)
  element.addEventListener('click', act)
  return element
}

/** Creates a form that calls `act` instead of submitting itself. */
export function form(attributes: Attributes, act: () => unknown, ...children: readonly Child[]) {
  const element = html('form', attributes, ...children)
  element.addEventListener('submit', (event) => {
    event.preventDefault()
    act()
  })
  return element
}

export function setChildren(parent: Element, ...children: readonly Child[]): void {
  parent.replaceChildren(...children.filter((child) => child !== undefined))
}

/**
 * Like `setChildren`, for nodes without listeners. Unchanged nodes stay in place, so that a
 * selection survives and a screen reader does not repeat them.
 */
export function update(parent: Node, ...children: readonly Child[]): void {
  const wanted = children
    .filter((child) => child !== undefined)
    .map((child) => (typeof child === 'string' ? document.createTextNode(child) : child))
  for (const [i, node] of wanted.entries()) {
    const present = parent.childNodes[i]
    if (present === undefined) parent.appendChild(node)
    else if (present.cloneNode().isEqualNode(node.cloneNode())) update(present, ...node.childNodes)
    else present.replaceWith(node)
  }
  while (parent.childNodes.length > wanted.length) parent.lastChild!.remove()
}

/** Asks for confirmation before data is lost. The focus starts on Cancel, and Escape cancels. */
export function isConfirmed(asked: {
  question: string
  subject: string
  yes: string
}): Promise<boolean> {
  const dialog = html('dialog', { 'aria-labelledby': 'question' })
  const cancel = button('Cancel', () => dialog.close())
  dialog.append(
    html('h2', { id: 'question' }, asked.question),
    html('p', { class: 'bytes' }, asked.subject),
    html(
      'div',
      { class: 'actions' },
      cancel,
      button(asked.yes, () => dialog.close('yes'), 'danger'),
    ),
  )
  document.querySelector('main')!.append(dialog)
  dialog.showModal()
  return new Promise((resolve) => {
    dialog.addEventListener('close', () => {
      dialog.remove()
      resolve(dialog.returnValue === 'yes')
    })
  })
}

function filled<E extends Element>(
  element: E,
  attributes: Attributes,
  children: readonly Child[],
): E {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value))
  setChildren(element, ...children)
  return element
}

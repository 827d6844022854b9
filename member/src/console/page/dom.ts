// Makes elements and keeps them up to date. Every string becomes a text node or the value of an attribute: nothing here parses
// markup, and the page's policy forbids it everywhere else.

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

/** A form that sends nothing by itself. */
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
 * As `setChildren`, for what has no listeners. What is the same stays in place, so that a selection survives and a screen reader
 * does not say it again.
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

/** Asks before something is lost. The keyboard starts on Cancel, and Escape cancels. */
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

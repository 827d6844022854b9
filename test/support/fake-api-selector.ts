// Label selectors in the forms that the operator uses: `a`, `a=b` and `a!=b`.

import type { StoredObject } from './fake-api-store.ts'
import { isRecord } from './fake-api-json.ts'

/** True if the object matches every part of a selector such as `a=b,c`. */
export function matchesSelector(object: StoredObject, selector: string): boolean {
  if (selector === '') return true
  const labels = isRecord(object.metadata['labels']) ? object.metadata['labels'] : {}
  return selector
    .split(',')
    .filter((part) => part !== '')
    .every((part) => {
      const [label = '', value] = part.split('=')
      if (label.endsWith('!')) return labels[label.slice(0, -1)] !== value
      return value === undefined ? labels[label] !== undefined : labels[label] === value
    })
}

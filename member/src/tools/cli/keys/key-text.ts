// Renders keys and values from the REST API's JSON for display, in base64 if they are not text.

import type { KeyEntry } from '../../../wire/rest-contract.ts'

export function displayKey({ key, keyBase64 }: Pick<KeyEntry, 'key' | 'keyBase64'>): string {
  return key ?? `base64:${keyBase64}`
}

export function displayValue({
  value,
  valueBase64,
}: Pick<KeyEntry, 'value' | 'valueBase64'>): string {
  return value ?? `base64:${valueBase64}`
}

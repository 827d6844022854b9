// The base images are still maintained. The result depends on today's date, so only the nightly tier
// checks it: a commit that has passed CI must pass it again in any later year.

import { expect, test } from 'vitest'
import { BASE_IMAGES, supportStatus } from '../support/base-images.ts'

test.each(BASE_IMAGES)('$name is maintained', (image) => {
  const state = supportStatus(image, Date.now())
  const { name, endsOn, because, source } = image
  const text = `${name}: no builds from ${endsOn} on (${because}); move to its successor, or look for a later date: ${source}`
  if (state === 'ending') console.warn(text)
  expect(state === 'ended' ? text : '').toBe('')
})

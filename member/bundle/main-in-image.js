// Takes the place of member/src/main.js in the image: the same `main`, from the bundle that was made of it.

import { currentEntries, openBundle } from '../bundle/load.js'

const ROOT = '/app'
const DIRECTORY = '/app/bundle'

export const { main } = openBundle(ROOT, DIRECTORY)(currentEntries(ROOT, DIRECTORY).main)

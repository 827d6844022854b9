// A process preloads this module. It replies to each message from its parent with the counts of the
// objects that it retains.

import { heldObjects } from './held-objects.ts'

process.on('message', () => process.send!(heldObjects()))
process.channel?.unref()

// Loaded into a process before everything else: tells the process that started it what it holds, whenever
// that sends a message.

import { heldObjects } from './held-objects.ts'

process.on('message', () => process.send!(heldObjects()))
process.channel?.unref()

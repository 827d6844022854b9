// Recognizes secrets that a person made up or copied from an example. It takes out what a guesser
// would try first, and measures the rest. It cannot prove that a secret is random.

import { Buffer } from 'node:buffer'
import { hash } from 'node:crypto'

export const GUESSABLE_SECRET =
  'the secret is easy to guess, and anyone who guesses it and reaches the ports can read and change all data: create one with "openssl rand -hex 32", deploy RAFTBASE_SECRET=NEW,OLD, and then NEW alone'

/** A random secret has at least 32 characters, and practically never loses 13 of them. */
const REST_MIN = 20
const RUN_MIN = 5

/** A word comes before the words that begin it. */
const WORDS = `
  raftbase cluster discovery secret password passw0rd p@ssw0rd passphrase token shared private
  production prod development dev staging testing test local default example sample dummy demo
  insecure secure super very really long strong random string value characters chars minimum least
  enough thirty please change replace generate should must this that your here only not use for the
  application app server service session company admin hello world welcome letmein jwt key
`
  .trim()
  .split(/\s+/)
const COMMON = new RegExp(`${WORDS.join('|')}|^my|20[123]\\d$`, 'g')
const PLACEHOLDER =
  /change(me|this)|replace(me|this|with)|(change|use)inprod|placeholder|opensslrand|correcthorse|quickbrownfox|loremipsum|550e8400e29b|123e4567e89b/
const SEQUENCES = [
  '01234567890123456789abcdefghijklmnopqrstuvwxyz',
  'qwertyuiopasdfghjklzxcvbnm',
  '1q2w3e4r5t6y7u8i9o0p',
  '1qaz2wsx3edc4rfv5tgb6yhn7ujm',
  'a1b2c3d4e5f6g7h8i9j0k1l2m3n4o5p6q7r8s9t0',
  '00112233445566778899aabbccddeeff',
].flatMap((sequence) => [sequence, sequence.split('').toReversed().join('')])

export function isGuessable(secret: string): boolean {
  const decoded = (['base64', 'hex'] as const)
    .map((encoding) => Buffer.from(secret, encoding).toString('latin1'))
    .filter((text) => /^[\w\s!.-]{16,}$/.test(text))
  return [secret, ...decoded].some(isPredictable) || isHashOfWord(secret.toLowerCase())
}

function isPredictable(secret: string): boolean {
  const text = secret.toLowerCase().replaceAll(/[\s_.-]/g, '')
  return PLACEHOLDER.test(text) || countOutsideRuns(text.replaceAll(COMMON, '')) < REST_MIN
}

/** A run follows the alphabet or the keyboard, or repeats an earlier part of the text. */
function countOutsideRuns(text: string): number {
  const isInRun = Array.from({ length: text.length }, () => false)
  for (let i = 0; i + RUN_MIN <= text.length; i++) {
    const run = text.slice(i, i + RUN_MIN)
    if (text.indexOf(run) < i || SEQUENCES.some((sequence) => sequence.includes(run))) {
      isInRun.fill(true, i, i + RUN_MIN)
    }
  }
  return isInRun.filter((one) => !one).length
}

/** `echo` adds a line end to what it passes to `sha256sum`. */
function isHashOfWord(secret: string): boolean {
  return ['', ...WORDS].some((word) =>
    [word, `${word}\n`].some((text) => hash('sha256', text).startsWith(secret)),
  )
}

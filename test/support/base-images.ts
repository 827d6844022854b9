// The base images of what we build, and how long each is maintained. Nobody says so when builds of an image stop: it stays where it
// is, and its holes are no longer mended. So the dates stand here, and test/images.nightly.test.ts looks at them.

export interface BaseImage {
  readonly name: string
  /** The first day of which no more builds are promised, as YYYY-MM-DD. */
  readonly endsOn: string
  /** How the date follows from its source; a person looks there again when it comes near. */
  readonly because: string
  readonly source: string
}

export const BASE_IMAGES: readonly BaseImage[] = [
  {
    name: 'gcr.io/distroless/nodejs24-debian13:nonroot',
    endsOn: '2027-09-01',
    because:
      'images with Node.js end three months after the next Debian comes out: Debian 14, not before June 2027',
    source: 'https://github.com/GoogleContainerTools/distroless/blob/main/SUPPORT_POLICY.md',
  },
  {
    name: 'node:24-trixie-slim',
    endsOn: '2028-04-30',
    because: 'the end of Node.js 24, which comes before that of Debian 13',
    source: 'https://github.com/nodejs/release#release-schedule',
  },
]

/** A successor has to be built, tried and released before the day. */
const NOTICE_DAYS = 90
const DAY_MS = 86_400_000

export function judgeBase({ endsOn }: BaseImage, nowMs: number): 'maintained' | 'ending' | 'ended' {
  const leftMs = Date.parse(endsOn) - nowMs
  if (leftMs <= 0) return 'ended'
  return leftMs <= NOTICE_DAYS * DAY_MS ? 'ending' : 'maintained'
}

/** What a Dockerfile builds on, each once, without digests and its own earlier stages. */
export function basesOf(dockerfile: string): readonly string[] {
  const lines = [...dockerfile.matchAll(/^FROM\s+(?:--\S+\s+)*(\S+)(?:\s+AS\s+(\S+))?/gim)]
  const stages = new Set(lines.map(([, , stage]) => stage))
  return [...new Set(lines.map(([, image]) => image!.split('@')[0]!))].filter(
    (image) => !stages.has(image),
  )
}

// The entry point of `raftbase/rate-limit`.

export type { RateLimitOptions } from './counters.ts'
export { type ExpressRateLimitOptions, ExpressRateLimitStore } from './express.ts'
export { fastifyRateLimitStore } from './fastify.ts'
export { flexibleRateLimiter, type FlexibleRateLimitOptions } from './flexible.ts'
export { NestThrottlerStorage } from './nest.ts'

// Endpoints with their handlers.

import { ACCESS_RULES } from './access.ts'
import { finalize, getCluster, getNodes, postLeader } from './cluster.ts'
import { ENDPOINTS, type EndpointId, KV_PATH, LIST_PATH } from './endpoints.ts'
import {
  getHealth,
  getLiveness,
  getMetrics,
  getOpenApi,
  getReadiness,
  getStartup,
} from './health.ts'
import { getKeys, watchKeys } from './keys.ts'
import { compact, deleteKey, getKey, putKey } from './kv.ts'
import {
  addMember,
  getMembers,
  promoteMember,
  removeMember,
  replaceMember,
  updateMember,
} from './members.ts'
import type { Handler, Route } from './route.ts'
import { getSnapshot } from './snapshot.ts'
import { getStatus, watchStatus } from './status.ts'

const HANDLERS = {
  getHealth,
  getStartup,
  getLiveness,
  getReadiness,
  getMetrics,
  getStatus,
  watchStatus,
  getOpenApi,
  getCluster,
  getNodes,
  transferLeader: postLeader,
  finalize,
  getMembers,
  addMember,
  removeMember,
  promoteMember,
  replaceMember,
  getSnapshot,
  updateMember,
  compact,
  getKeys,
  watchKeys,
  getKey,
  putKey,
  deleteKey,
} satisfies Record<EndpointId, Handler>

export const ROUTES: readonly Route[] = ENDPOINTS.map((endpoint) => ({
  ...endpoint,
  isAdmitted: endpoint.path === KV_PATH || endpoint.path === LIST_PATH,
  rule: ACCESS_RULES[endpoint.id],
  handle: HANDLERS[endpoint.id],
}))

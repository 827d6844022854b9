// Serves /openapi.json, which @fastify/swagger derives from the schemas of the routes. A test
// compares it with the committed member/openapi.json, and rewrites that file with UPDATE_GOLDEN=1.

import swagger, { type SwaggerTransform } from '@fastify/swagger'
import type { FastifyInstance, FastifySchema } from 'fastify'
import { type TObject, Type } from 'typebox'
import type { AccessRule } from '../../../store/auth/permission-table.ts'
import { BINARY, content, NO_QUERY, problems, SCHEMAS } from './schemas.ts'
import { pathTemplate } from '../target.ts'

/** The minor version grows when something is added, the major version when something breaks. */
const API_VERSION = '1.5.0'

const SECURITY_SCHEMES = {
  password: { type: 'http', scheme: 'basic', description: 'Name and password of a user.' },
  token: {
    type: 'http',
    scheme: 'bearer',
    description: 'A token from the Authenticate call of the etcd API.',
  },
  certificate: {
    type: 'mutualTLS',
    description: 'The common name of the client certificate is the user name.',
  },
}

/** The empty requirement is for a cluster whose authentication is off. */
const SECURITY = [{}, ...Object.keys(SECURITY_SCHEMES).map((name) => ({ [name]: [] }))]

const NEEDS: Readonly<Record<AccessRule['needs'], string>> = {
  nothing: 'no credentials',
  user: 'any user',
  root: 'the role root',
  compact: 'the role root or raftbase-compact',
  readKey: 'permission to read the key',
  writeKey: 'permission to write the key, and to read it if the write is conditional',
  readPrefix: 'permission to read every key with the prefix',
}

const OPERATOR_EXCEPTIONS = {
  certificate: ", or the operator's certificate",
  nothing: ', except at a member that the operator runs',
}

/** Only routes that are registered after this call are described. */
export function registerOpenApi(app: FastifyInstance): void {
  for (const [$id, schema] of Object.entries(SCHEMAS)) app.addSchema({ ...schema, $id })
  app.register(swagger, {
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'raftbase',
        version: API_VERSION,
        license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
      },
      security: SECURITY,
      // The plugin's types lack mutualTLS, which OpenAPI 3.1 added.
      components: { securitySchemes: SECURITY_SCHEMES as never },
    },
    refResolver: { buildLocalReference: ({ $id }) => $id as string },
    exposeHeadRoutes: true,
    transform: describeRoute,
  })
  app.register(async (scope) => {
    const schema = {
      operationId: 'getOpenApi',
      summary: 'This document',
      querystring: NO_QUERY,
      response: { 200: content('application/json', { type: 'object' }, 'OpenAPI 3.1.') },
    }
    scope.get('/openapi.json', { schema }, (_request, reply) => {
      reply.type('application/json')
      return `${JSON.stringify(app.swagger(), markOptionalBody, 2)}\n`
    })
  })
}

/** Adds what the hooks contribute to a route, and names its parts as clients know them. */
function describeRoute({ schema, url, route }: Parameters<SwaggerTransform>[0]) {
  if (schema.hide === true) return { schema, url }
  const { needs, operatorPresents } = route.config!.rule!
  const or = operatorPresents === undefined ? '' : OPERATOR_EXCEPTIONS[operatorPresents]
  const description = `With authentication on it needs ${NEEDS[needs]}${or}.`
  const described: FastifySchema = { ...schema, description }
  if (needs === 'nothing') described.security = []
  else described.response = { ...problems(400, 401, 403, 503, 504), ...(schema.response as object) }
  if (route.method === 'HEAD') {
    described.operationId = schema.operationId!.replace(/^get(.*)-head$/, 'head$1')
    described.summary = 'As GET, without the body'
  }
  const key = (schema.params as TObject | undefined)?.properties['*']
  if (key !== undefined) described.params = Type.Object({ key: { ...key, minLength: 1 } })
  const [name] = Object.entries(SCHEMAS).find(([, named]) => named === schema.body) ?? []
  if (name !== undefined) described.body = { $ref: name }
  if (schema.consumes !== undefined) described.body = BINARY
  return { schema: described, url: pathTemplate(url) }
}

/** The plugin calls every body required, but one without required properties may be left out. */
function markOptionalBody(key: string, value: unknown): unknown {
  if (key !== 'requestBody') return value
  const body = value as { content: Record<string, { schema: { $ref: string } }> }
  const name = body.content['application/json']?.schema.$ref.split('/').at(-1)
  return { ...body, required: SCHEMAS[name as keyof typeof SCHEMAS]?.required !== undefined }
}

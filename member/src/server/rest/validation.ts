// Validates path parameters, queries and JSON bodies with TypeBox's compiler. A refusal names the
// field, and quotes the `x-accepted` annotation of its schema to say what would be accepted.

import type { FastifyRequest, FastifyServerOptions } from 'fastify'
import type { TObject, TSchemaOptions } from 'typebox'
import { Check, Compile, type Validator } from 'typebox/schema'
import type { RaftbaseError } from '../../../../lib/errors.ts'
import { invalidArgument, malformed, PERCENT_ACCEPTED } from './target.ts'

type Fields = Record<string, unknown>
type Validate = (value: unknown) => true | { readonly error: RaftbaseError }

interface RequestPart {
  readonly schema: TObject<Record<string, TSchemaOptions>>
  readonly httpPart: 'params' | 'querystring' | 'body'
}

/** A refusal quotes this much of an unknown name. */
const NAME_CHARACTERS_MAX = 64

/**
 * Given as factories, these compilers keep Fastify from loading Ajv and fast-json-stringify. The
 * cast is needed because Fastify declares the factories with the types of those two libraries.
 */
export const SCHEMA_CONTROLLER = {
  compilersFactory: {
    buildValidator: () => compileValidator,
    buildSerializer: () => () => JSON.stringify,
  },
} as unknown as NonNullable<FastifyServerOptions['schemaController']>

/** Returns the query for a hook that runs before validation. Throws INVALID_ARGUMENT. */
export function validatedQuery(request: FastifyRequest): ReadonlyMap<string, string> {
  const result = (request.getValidationFunction('querystring') as Validate)(request.query)
  if (result !== true) throw result.error
  return new Map(Object.entries(request.query as Fields).map(([name, v]) => [name, String(v)]))
}

/** Returns the refusal of a property of a JSON body. */
export function invalid(field: string, accepted: string): RaftbaseError {
  const message = 'the request body does not match the schema'
  return invalidArgument(message, { field, accepted })
}

function compileValidator(part: RequestPart): Validate {
  const { schema, httpPart } = part
  // Most routes of a member are never called, so a schema is compiled on first use.
  let validator: Validator | undefined
  return (value) => {
    validator ??= Compile(schema)
    if (httpPart === 'querystring') coerceIntegers(value as Fields, part)
    return validator.Check(value) || { error: explain(value, part) }
  }
}

/** Only decimal notation makes an integer: `1e3`, `0x1`, `1.0` and `-0` are refused as strings. */
function coerceIntegers(query: Fields, { schema }: RequestPart): void {
  for (const name in query) {
    const text = query[name]
    const isDigits = typeof text === 'string' && /^(-(?!0))?\d{1,16}$/.test(text)
    if (isDigits && schema.properties[name]?.['type'] === 'integer') query[name] = Number(text)
  }
}

/** An unknown name is reported first, because it is often a misspelling of a missing one. */
function explain(value: unknown, { schema, httpPart }: RequestPart): RaftbaseError {
  if (!Check({ type: 'object' }, value)) return invalid('body', 'a JSON object')
  const fields = value as Fields
  const names = Object.keys(schema.properties)
  const unknown = Object.keys(fields).find((name) => !names.includes(name))
  if (unknown !== undefined) {
    const [field, known] = [unknown.slice(0, NAME_CHARACTERS_MAX), names.join(', ')]
    if (httpPart === 'body') return invalid(field, `no properties but ${known}`)
    return invalidArgument('unknown query parameter', { field, accepted: known || 'no parameters' })
  }
  const required: readonly string[] = schema.required ?? []
  const [field, property] = Object.entries(schema.properties).find(([name, one]) =>
    fields[name] === undefined ? required.includes(name) : !Check(one, fields[name]),
  )!
  const accepted = String(property['x-accepted'])
  if (httpPart === 'body') return invalid(field, accepted)
  if (httpPart === 'params') {
    const message = 'the path must name the member by its id'
    return invalidArgument(message, { field, accepted })
  }
  if (fields[field] === undefined) {
    return invalidArgument('a required query parameter is missing', { field, accepted })
  }
  if (Array.isArray(fields[field])) {
    return invalidArgument('query parameter is repeated', { field, accepted: 'the parameter once' })
  }
  return malformed(field, fields[field] === null ? PERCENT_ACCEPTED : accepted)
}

// Drops an object's undefined fields. Use it where undefined differs from absent, as in JSON for
// the API server, or does not fit a type with optional fields.

type Optional<Fields> = {
  [Key in keyof Fields as undefined extends Fields[Key] ? Key : never]?: Exclude<
    Fields[Key],
    undefined
  >
}
type Required<Fields> = {
  [Key in keyof Fields as undefined extends Fields[Key] ? never : Key]: Fields[Key]
}

export function defined<Fields extends object>(
  fields: Fields,
): Required<Fields> & Optional<Fields> {
  const kept: Record<PropertyKey, unknown> = {}
  for (const key of Object.keys(fields) as (keyof Fields)[]) {
    if (fields[key] !== undefined) kept[key] = fields[key]
  }
  return kept as Required<Fields> & Optional<Fields>
}

// The API's argument validator accepts the same values as a full JSON Schema library.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Ajv2020 } from 'ajv/dist/2020.js'
import * as fc from 'fast-check'
import * as schema from '../../../src/api/schema.ts'
import { faultOf } from '../../../src/peer/http-client/check.ts'

const ajv = new Ajv2020({
  strict: false,
  // Otherwise what every object has, as toString, counts as one of its fields.
  ownProperties: true,
  formats: { 'absolute-path': (text: string) => text.startsWith('/'), binary: () => false },
})

const names = fc.constantFrom('a', 'b', 'toString')

const { schema: schemas } = fc.letrec<{ schema: schema.Schema }>((tie) => ({
  schema: fc.oneof(
    { maxDepth: 3, withCrossShrink: true },
    fc.constantFrom<schema.Schema>(
      schema.text(),
      schema.flag(),
      schema.number(),
      schema.count(),
      schema.count('', { minimum: 1, maximum: 2 }),
      schema.word(['a', 'b']),
      schema.path(),
      schema.bytes(),
    ),
    tie('schema').map((inner) => schema.list(inner)),
    tie('schema').map((inner) => schema.record(inner)),
    tie('schema').map((inner) => schema.nullable(inner)),
    fc.tuple(tie('schema'), tie('schema')).map((options) => schema.either(options)),
    fc
      .dictionary(names, fc.tuple(tie('schema'), fc.boolean()))
      .map((fields) =>
        schema.object(
          Object.fromEntries(
            Object.entries(fields).map(([name, [inner, left]]) => [name, left ? schema.optional(inner) : inner]),
          ),
        ),
      ),
  ),
}))

const { value: values } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3, withCrossShrink: true },
    fc.constantFrom<unknown>('a', '/a', '', true, null, 0, 1, 3, -1, 1.5, [], {}),
    fc.array(tie('value'), { maxLength: 2 }),
    fc.dictionary(names, tie('value')),
  ),
}))

test('the validator agrees with a full JSON Schema library', async () => {
  const seen = { right: 0, wrong: 0 }
  await fc.assert(
    fc.property(schemas, fc.array(values, { maxLength: 10 }), (described, given) => {
      const isRight = ajv.compile(described)
      for (const value of given) {
        const fault = faultOf(described, value)
        assert.equal(fault === undefined, isRight(value), `${JSON.stringify(value)}: ${fault}`)
        seen[fault === undefined ? 'right' : 'wrong']++
      }
    }),
    { numRuns: 300 },
  )
  assert.ok(seen.right > 20 && seen.wrong > 20)
})

test('a validation error names the location of the invalid value', () => {
  const args = schema.object({ paths: schema.list(schema.path()), copies: schema.optional(schema.count()) })
  assert.equal(faultOf(args, { paths: ['/a', 'b'] }), 'paths/1 must match format "absolute-path"')
  assert.equal(faultOf(args, { paths: [], copies: 1.5 }), 'copies must be integer')
  assert.equal(faultOf(args, {}), "the arguments must have required property 'paths'")
  assert.equal(faultOf(args, { paths: [], copy: 1 }), "the arguments must NOT have additional properties: 'copy'")
  assert.equal(faultOf(args, { paths: [] }), undefined)
})

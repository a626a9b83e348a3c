// Seeded fuzzing of the request parsers: any input gives a result or REQUEST_INVALID, and valid input is preserved.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { entryOf, segmentsOfFileName } from '../../../src/interfaces/http/kubo/entries.ts'
import { partsOf } from '../../../src/interfaces/http/kubo/multipart.ts'
import { Options } from '../../../src/interfaces/http/kubo/options.ts'
import { filterIn, pinIn } from '../../../src/interfaces/http/pinning/input.ts'
import { multipart, multipartType } from './client.ts'
import { treeCids } from './vectors.ts'

const runs = { seed: 32, numRuns: 300 }
const textOf = (...units) => fc.string({ unit: fc.constantFrom(...units), maxLength: 12 })
const refused = (error) => assert.equal(error.code, 'REQUEST_INVALID', error.stack)
const attempt = (read) => Promise.try(read).catch(refused)

/** Contents that look like the start of a boundary. */
const contents = fc.array(textOf('\r\n', '\r', '\n', '-', '\r\n--fron', '\r\n--frontie', 'x', 'y'), { maxLength: 4 })
const cuts = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1 })
const bodyOf = (texts) => multipart(texts.map((text, at) => [`d/${at}`, text, { name: 'f?mode=0644&mtime=1' }]))

async function read(body, sizes, { asKubo = true } = {}) {
  async function* pieces() {
    for (let [at, turn] = [0, 0]; at < body.length; at += sizes[turn++ % sizes.length])
      yield body.subarray(at, at + sizes[turn % sizes.length])
  }
  const texts = []
  for await (const part of partsOf(multipartType, pieces(), { asKubo })) {
    const { content = [] } = await entryOf(part, { fixed: {}, preservesMode: true, preservesMtime: true })
    texts.push(Buffer.concat(await Array.fromAsync(content)).toString())
  }
  return texts
}

test('parts arrive unchanged, however the body is divided', () =>
  fc.assert(
    fc.property(contents, cuts, async (texts, sizes) => assert.deepEqual(await read(bodyOf(texts), sizes), texts)),
    runs,
  ))

test("the last part may end with the body, but only at Kubo's RPC", () =>
  fc.assert(
    fc.property(contents, cuts, async (texts, sizes) => {
      const body = bodyOf(texts).subarray(0, -'\r\n--frontier--\r\n'.length)
      assert.deepEqual(await read(body, sizes), texts)
      await assert.rejects(read(body, sizes, { asKubo: false }), { code: 'REQUEST_INVALID' })
    }),
    runs,
  ))

test('a body that ends anywhere else gives only bytes that it has, or is refused', () =>
  fc.assert(
    fc.property(contents, cuts, fc.nat(), async (texts, sizes, at) => {
      const body = bodyOf(texts)
      const start = body.subarray(0, at % body.length)
      const found = (await attempt(() => read(start, sizes))) ?? []

      assert.deepEqual(found.slice(0, -1), texts.slice(0, Math.max(0, found.length - 1)))
      assert.ok(start.includes(found.at(-1) ?? ''))
    }),
    runs,
  ))

test('a damaged body is read or refused', () => {
  const damage = fc.array(fc.tuple(fc.nat(), fc.nat(60), textOf('\r\n', '--frontier', '-', '"', ';', '%', '\\', 'é')))
  const property = fc.property(contents, cuts, damage, async (texts, sizes, edits) => {
    let body = bodyOf(texts).toString()
    for (const [at, length, text] of edits.slice(0, 3))
      body = body.slice(0, at % (body.length + 1)) + text + body.slice((at % (body.length + 1)) + length)
    await attempt(() => read(Buffer.from(body), sizes))
  })
  return fc.assert(property, runs)
})

test('a path never has an empty name, a dot name or a slash in a name', () =>
  fc.assert(
    fc.property(textOf('/', '.', '..', '%2F', '%2e', '%', '%ff', '+', 'a'), async (filename) => {
      for (const name of (await attempt(() => segmentsOfFileName(filename))) ?? [])
        assert.doesNotMatch(name, /^\.{0,2}$|\//)
    }),
    runs,
  ))

test('options are read as Go reads them, or refused', async () => {
  const of = (value) => new Options(new URLSearchParams({ v: value }), 'value|v')
  assert.deepEqual(
    ['0644', '0x10', '0', '12'].map((text) => of(text).integer('value')),
    [420, 16, 0, 12],
  )
  assert.equal(of('1h30m0.5s').durationMs('value'), 5_400_500)
  const property = fc.property(textOf(...'0189-+.xohmsµe '), async (text) => {
    for (const kind of ['integer', 'durationMs']) assert.ok(((await attempt(() => of(text)[kind]('value'))) ?? 0) >= 0)
  })
  await fc.assert(property, runs)
})

test('pin objects and filters are read or refused', () => {
  const value = fc.oneof(fc.jsonValue(), fc.constantFrom(treeCids[''], 'pinned', '2026-01-01T00:00:00Z', '{}', '5'))
  const keys = fc.constantFrom(...'cid name origins meta status limit before after match'.split(' '))
  const property = fc.property(fc.dictionary(keys, value, { maxKeys: 3 }), async (fields) => {
    const pin = await attempt(() => pinIn(JSON.stringify({ cid: treeCids[''], ...fields })))
    const query = Object.entries(fields).map(([key, one]) => [key, typeof one === 'string' ? one : JSON.stringify(one)])
    const filter = await attempt(() => filterIn(new URLSearchParams(query)))
    if (pin && filter) assert.equal(typeof filter.matches({ pin, createdMs: 1 }, ''), 'boolean')
  })
  return fc.assert(property, runs)
})

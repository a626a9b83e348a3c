// The parsers of lifecycle rules, CORS rules, locks, tags and forms, with seeded fuzzing.
import assert from 'node:assert/strict'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { flag, maybe, message, row, text } from '../../../src/core/shapes.ts'
import { lifecycleRules } from '../../../src/folders/bucket/formats.ts'
import { headersShape } from '../../../src/interfaces/s3/attributes.ts'
import { uploadNotes } from '../../../src/interfaces/s3/completion.ts'
import { corsDocument, corsRulesIn } from '../../../src/interfaces/s3/cors-rules.ts'
import { readSettings, timeOf } from '../../../src/interfaces/s3/documents.ts'
import { s3ErrorOf } from '../../../src/interfaces/s3/errors.ts'
import { Form } from '../../../src/interfaces/s3/form.ts'
import { policyOf } from '../../../src/interfaces/s3/form-policy.ts'
import { lifecycleDocument, lifecycleRulesIn } from '../../../src/interfaces/s3/lifecycle.ts'
import { defaultRetentionIn, retentionIn } from '../../../src/interfaces/s3/locks.ts'
import { parseRequest } from '../../../src/interfaces/s3/request.ts'
import { requestedTags, tagSetIn } from '../../../src/interfaces/s3/tags.ts'
import { formBody, formType, policyText } from './forms.ts'

const seeded = { seed: 43, numRuns: 300 }
const parse = (xml) => readSettings([Buffer.from(xml)], /\w+/.exec(xml)[0])
const xmlOf = (tree) =>
  typeof tree === 'object'
    ? Object.entries(tree)
        .map(([name, value]) => `<${name}>${xmlOf(value)}</${name}>`)
        .join('')
    : tree

/** A tree in which some elements are missing, or have odd values. */
function varied(tree) {
  if (typeof tree !== 'object') return fc.constant(tree)
  const odd = fc.constantFrom(
    '',
    0,
    -1,
    '-0',
    1.5,
    2 ** 53,
    'false',
    '**',
    'é\n',
    'x'.repeat(1_025),
    { Tag: '' },
    undefined,
    undefined,
  )
  const entries = Object.entries(tree).map(([name, value]) =>
    fc.tuple(fc.constant(name), fc.oneof({ arbitrary: varied(value), weight: 12 }, odd)),
  )
  return fc.tuple(...entries).map((all) => Object.fromEntries(all.filter(([, value]) => value !== undefined)))
}

/** Every input is refused with an error of the protocol, or passes `check`. Both must occur. */
async function fuzz(inputs, read, check = () => {}) {
  const seen = new Set()
  const property = fc.property(inputs, async (input) => {
    const [{ status, value, reason }] = await Promise.allSettled([Promise.try(read, input)])
    seen.add(status)
    if (reason) assert.ok([400, 403, 501].includes(s3ErrorOf(reason).status), reason)
    else await check(value)
  })
  await fc.assert(property, seeded)
  assert.equal(seen.size, 2)
}
const fuzzXml = (tree, read, check) => fuzz(varied(tree), async (Root) => read(await parse(xmlOf({ Root }))), check)
const mutated = (valid) =>
  fc
    .tuple(fc.nat(valid.length), fc.nat(3), fc.constantFrom(...'"\\[]{},:;=%&-\r\n9', '', 'null', '\r\n--separator'))
    .map(([at, cut, put]) => valid.slice(0, at) + put + valid.slice(at + cut))

const Tag = { Key: 'a', Value: 'b' }
const rule = { ID: 'id', Status: 'Enabled', Filter: { Prefix: 'logs/' }, Expiration: { Days: 3 } }

test('accepted lifecycle and CORS rules are stored and reported unchanged', async () => {
  for (const more of [
    { Filter: { And: { Prefix: ' a', Tag, ObjectSizeGreaterThan: 1, ObjectSizeLessThan: 9 } } },
    { Expiration: { Date: '2030-01-01T00:00:00Z' }, AbortIncompleteMultipartUpload: { DaysAfterInitiation: 1 } },
    {
      Expiration: { ExpiredObjectDeleteMarker: true },
      NoncurrentVersionExpiration: { NoncurrentDays: 1, NewerNoncurrentVersions: 2 },
    },
  ])
    await fuzzXml({ Rule: { ...rule, ...more } }, lifecycleRulesIn, async (rules) => {
      const stored = lifecycleRules.decode(lifecycleRules.encode(rules))
      assert.deepEqual(lifecycleRulesIn(await parse(lifecycleDocument(stored).xml)), rules)
    })
  const CORSRule = {
    ID: 'id',
    AllowedOrigin: '*',
    AllowedMethod: 'GET',
    AllowedHeader: 'x-*',
    ExposeHeader: 'ETag',
    MaxAgeSeconds: 9,
  }
  await fuzzXml({ CORSRule }, corsRulesIn, async (rules) =>
    assert.deepEqual(corsRulesIn(await parse(corsDocument(rules).xml)), rules),
  )
})

test('a rule that could delete more than its author meant is refused', async () => {
  for (const [code, more] of [
    ['MalformedXML', { Filter: { prefix: 'logs/' } }],
    ['MalformedXML', { Filter: 'logs/' }],
    ['MalformedXML', { Filter: { Prefix: 'logs/', And: { Tag } } }],
    ['MalformedXML', { Prefix: 'logs/', Filter: '' }],
    ['InvalidArgument', { Expiration: { Days: 0 } }],
    ['InvalidArgument', { Expiration: { Date: '2030-02-30T00:00:00Z' } }],
    ['NotImplemented', { Transition: { Days: 1, StorageClass: 'GLACIER' } }],
  ])
    await assert.rejects(parse(xmlOf({ Root: { Rule: { ...rule, ...more } } })).then(lifecycleRulesIn), { code })
})

test('damaged locks, tags and policies get errors of the protocol', async () => {
  const [Mode, time] = ['COMPLIANCE', '2030-01-01T00:00:00.123456789+01:00']
  assert.equal(timeOf(time), Date.UTC(2029, 11, 31, 23, 0, 0, 123))
  await fuzzXml({ ObjectLockEnabled: 'Enabled', Rule: { DefaultRetention: { Mode, Days: 1 } } }, defaultRetentionIn)
  await fuzz(mutated(time), async (RetainUntilDate) =>
    retentionIn(await parse(xmlOf({ Root: { Mode, RetainUntilDate } }))),
  )
  await fuzzXml({ TagSet: { Tag } }, tagSetIn)
  await fuzz(mutated('a=%C3%A9&b'), (header) => requestedTags(new Map([['x-amz-tagging', header]])))
  await fuzz(
    mutated(atob(policyText([{ a: 'b' }, ['eq', '$a', 'b'], ['content-length-range', 1, 2]]))).map((json) =>
      btoa(json),
    ),
    policyOf,
  )
})

test('a form is read alike however it is split, and a damaged one is refused', async () => {
  const file = '\r\n--separato\r\n--'
  const valid = `${formBody({ key: 'a', AWSAccessKeyId: 'id', signature: 's', policy: policyText([{ bucket: 'b', key: 'a' }]) }, file)}`
  const read = async (...pieces) => {
    const form = new Form(
      parseRequest('POST', '/b', ['content-type', formType]),
      pieces.map((piece) => Buffer.from(piece)),
    )
    return `${await buffer((await form.read()).content)}`
  }
  for (let at = 0; at < valid.length; at++)
    assert.equal(await read(valid.slice(0, at), valid.slice(at)), file, `at ${at}`)
  assert.equal(await read(valid.replace(`${file}\r\n`, '\r\n')), '')
  await fuzz(mutated(valid), read)
})

test('an upload that was begun before tags and locks existed still opens', () => {
  const earlier = message(
    row('upload', { headers: headersShape, algorithm: maybe(text('name', 9)), isComposite: flag }),
    {},
  )
  const note = { headers: [{ name: 'expires', value: '0' }], algorithm: 'CRC32', isComposite: true }
  assert.partialDeepStrictEqual(uploadNotes.decode(earlier.encode(note)), note)
})

// Seeded fuzz tests of the parsers for paths, the If header and XML.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  childrenOf,
  element,
  parseXml,
  readXml,
  serialize,
  textOf,
  XmlError,
} from '../../../src/interfaces/http/xml.ts'
import { holds, parseIf } from '../../../src/interfaces/webdav/if-header.ts'
import { hrefOf, isOnServer, parsePath } from '../../../src/interfaces/webdav/paths.ts'
import { Refusal } from '../../../src/interfaces/webdav/refusal.ts'

const check = (arbitrary, predicate, numRuns = 2000) =>
  fc.assert(fc.property(arbitrary, predicate), { seed: 4918, numRuns })
const madeOf = (...parts) => fc.array(fc.constantFrom(...parts), { maxLength: 12 }).map((some) => some.join(''))
const anyText = fc.oneof(
  fc.string({ unit: 'binary' }),
  madeOf('<', '>', '&', '"', "'", ']]>', '\r', '\n', '\t', '%', '.', ' ', 'a'),
)
const limits = { bytesMax: 10_000, depthMax: 8, elementsMax: 100 }
const parse = (text) => parseXml(Buffer.from(text), limits)

/** Undefined if the parser refuses the input with its own error. */
function attempt(parser, input, Refused) {
  try {
    return parser(input)
  } catch (error) {
    if (!(error instanceof Refused)) throw error
  }
}

test('no URL gives a name that leads out of its directory', async () => {
  const urls = madeOf(
    '/',
    '/',
    '.',
    '..',
    '%2e',
    '%2E%2e',
    '%2f',
    '%00',
    '%',
    '%c0%ae',
    '\xc3\xa9',
    '\xff',
    '?',
    '#',
    'a',
    'http://',
  )
  await check(urls, (url) => {
    for (const name of attempt(parsePath, `/${url}`, Refusal) ?? []) assert.doesNotMatch(name, /^\.{0,2}$|[/\0]/)
  })
})

test('any name survives its href, which is plain ASCII', async () => {
  await check(
    fc.array(anyText.filter((name) => !/^\.{0,2}$|[/\0]/.test(name))),
    (path) => {
      assert.match(hrefOf(path, true), /^[\w/%.!~*'()-]+$/)
      assert.deepEqual(parsePath(`https://host:1${hrefOf(path, true)}?query`), path)
    },
    300,
  )
})

test('a URL is on this server if it has its host and port', () => {
  const urls = ['/a', 'https://NAS:443/a', 'http://user@nas/a', 'http://nas:81/a', 'http://other/a', 'ftp://nas/a', 'a']
  assert.deepEqual(
    urls.filter((url) => isOnServer(url, ['nas', undefined])),
    urls.slice(0, 3),
  )
})

test('an If header is parsed to the lists that it was written from', async () => {
  const value = fc.oneof(
    fc.record({ kind: fc.constant('token'), value: madeOf('a', ':', '(', ')', '[').map((text) => `urn:${text}`) }),
    fc.record({ kind: fc.constant('etag'), value: madeOf('a', ' ', ']', ')', '<').map((text) => `"${text}"`) }),
  )
  const conditions = fc.array(
    fc.tuple(value, fc.boolean()).map(([one, isNegated]) => ({ ...one, isNegated })),
    { minLength: 1 },
  )
  await check(
    fc.tuple(fc.array(conditions, { minLength: 1 }), fc.boolean(), fc.constantFrom('', ' ', '\t ')),
    ([all, isTagged, space]) => {
      const lists = all.map((conditions, at) => ({ url: isTagged ? `/f/(${at})` : undefined, conditions }))
      const written = ({ kind, value, isNegated }) =>
        (isNegated ? `Not${space}` : '') + (kind === 'etag' ? `[${value}]` : `<${value}>`)
      const header = lists.map(
        ({ url, conditions }) => `${url ? `<${url}>` : ''}${space}(${conditions.map(written).join(space)})`,
      )
      assert.deepEqual(parseIf(header.join(space)), lists)
    },
    300,
  )
})

test('a malformed If header is refused, and never holds by being empty', async () => {
  await check(madeOf('(', ')', '<', '>', '[', ']', '"', 'Not', ' ', '<a:b>', '["e"]', '(<a:b>)', 'W/'), (header) => {
    const lists = attempt(parseIf, header, Refusal)
    assert.ok(!lists || (lists.length > 0 && lists.every(({ conditions }) => conditions.length > 0)))
  })
  for (const header of ['()', '(<a:b>', '</a>', '(<a:b>) </a> (<a:b>)', '(<a:b>)'.repeat(129)])
    assert.throws(() => parseIf(header), { status: 400 })
  assert.ok(holds(parseIf('(urn:uuid:1 Not ["a"])')[0], { etag: '"b"', tokens: ['urn:uuid:1'] }))
})

test('any text stays text in an element and in an attribute', async () => {
  await check(anyText, (text) => {
    const root = parse(element('a', text, { b: text }).xml)
    const expected = Array.from(text, (one) =>
      (one < ' ' && !'\t\n\r'.includes(one)) || '\uFFFE\uFFFF'.includes(one) ? '\uFFFD' : one,
    ).join('')
    assert.deepEqual([textOf(root), root.attributes[0].value, childrenOf(root)], [expected, expected, []])
  })
})

test('XML is either refused or written back with the same meaning', async () => {
  const names = ['b', 'p:b', 'xml:b', 'xmlns:b', 'p:1', 'p:b:c', 'q:b', 'constructor:b', '__proto__:b', 'script']
  const attributes = [
    '',
    ' xmlns=""',
    ' xmlns:p=""',
    ' p:c="&quot;"',
    ' xml:lang="en"',
    ' __proto__="1"',
    ' xmlns:q="u" p:c="" q:c=""',
  ]
  const elements = names.flatMap((name) => attributes.map((more) => `<${name}${more}>t</${name}>`))
  const debris = madeOf(
    '<b>',
    '</b>',
    '<',
    '&',
    '&lt;',
    '&#0;',
    '&#13;',
    '&x;',
    '<![CDATA[<]]>',
    '<!-- -->',
    '<?p?>',
    '\x01',
    '</a><a>',
  )
  let accepted = 0
  await check(fc.array(fc.oneof(fc.constantFrom(...elements), debris), { maxLength: 3 }), (parts) => {
    const root = attempt(parse, `<a xmlns="d" xmlns:p="u">${parts.join('')}</a>`, XmlError)
    if (!root) return
    accepted++
    assert.deepEqual(parse(serialize(root).xml), root)
  })
  assert.ok(accepted > 200)
  await check(fc.uint8Array(), (bytes) => void attempt(parse, bytes, XmlError))
})

test('XML has no DOCTYPE, no entities of its own, and stays within its limits', async () => {
  for (const text of [
    '<!DOCTYPE a><a/>',
    '<!DOCTYPE a [<!ENTITY e "x">]><a>&e;</a>',
    '<a>&nbsp;</a>',
    '<a/><a/>',
    '<a>',
    ' ',
  ])
    assert.throws(() => parse(text), { code: 'XML_INVALID' }, text)
  for (const text of ['<a>'.repeat(9), `<a>${'<b/>'.repeat(100)}</a>`, `<a>${'x'.repeat(10_000)}</a>`])
    assert.throws(() => parse(text), { code: 'XML_TOO_LARGE' })
  const endless = async function* () {
    for (;;) yield Buffer.alloc(1000, ' ')
  }
  await assert.rejects(readXml(endless(), limits), { code: 'XML_TOO_LARGE' })
  assert.equal(textOf(parse(Buffer.from('\uFEFF<a>é</a>', 'utf16le'))), 'é')
})

// The denylist's parser and index, against the specification's examples, a linear search, and arbitrary bytes.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { base58btc } from 'multiformats/bases/base58'
import { CID } from 'multiformats/cid'
import { Block, codecs } from '../../../../src/core/block.ts'
import { parseList, parseRule } from '../../../../src/peer/node/deny/format.ts'
import { rootOfCid, rootOfName } from '../../../../src/peer/node/deny/roots.ts'
import { RuleSet } from '../../../../src/peer/node/deny/rule-set.ts'

const cidOf = (text) => Block.of(codecs.dagPb, Buffer.from(text)).cid
const [one, two] = [cidOf('one'), cidOf('two')]
const key = 'k51qzi5uqu5dhmzyv3zac033i7rl9hkgczxyl81lwoukda2htteop7d3x0y1mf'

async function linesOf(...pieces) {
  const bytes = (async function* () {
    for (const piece of pieces) yield Buffer.from(piece)
  })()
  return (await Array.fromAsync(parseList(bytes))).flat()
}

function judge(texts) {
  const rules = new RuleSet()
  for (const text of texts) rules.add(parseRule(text))

  return (asked) => {
    const [, namespace, name, ...names] = asked.split('/')
    const root = namespace === 'ipfs' ? rootOfCid(CID.parse(name)) : rootOfName(name)
    return rules.verdictOn({ root, path: names.join('/') }) === 'denied'
  }
}

// The hashes are those of https://specs.ipfs.tech/compact-denylist-format/
for (const [rule, denied, served] of [
  [`/ipfs/${one}`, [`/ipfs/${one.toV0()}`, `/ipfs/${CID.createV1(codecs.raw, one.multihash)}`], [`/ipfs/${two}`]],
  [`/ipld/${one}/a%20b/`, [`/ipfs/${one}/a b`, `/ipfs/${one}/a b/c`], [`/ipfs/${one}`, `/ipfs/${one}/a bc`]],
  [`/ipfs/${one}/a%2Bb`, [`/ipfs/${one}/a+b`], [`/ipfs/${one}/a b`]],
  [
    `//${base58btc.baseEncode(Buffer.from([0x11, 20, ...hash('sha1', `${one.toV0()}/a`, 'buffer')]))}`,
    [`/ipfs/${one}/a/b`],
    [`/ipfs/${one}/b`],
  ],
  [`/ipfs/${one}/a+b`, [`/ipfs/${one}/a b`, `/ipfs/${one}/a+b`], [`/ipfs/${one}/ab`]],
  [`/ipfs/${one}/ab/*`, [`/ipfs/${one}/ab`, `/ipfs/${one}/abc/d`], [`/ipfs/${one}/a`]],
  [`/ipfs/${one}/*`, [`/ipfs/${one}`, `/ipfs/${one}/a`], [`/ipfs/${two}/a`]],
  ['/wp-admin*', [`/ipfs/${one}/wp-admin/x`, '/ipns/a.example/wp-admin'], [`/ipfs/${one}/a/wp-admin`]],
  ['/ipns/Domain.example', ['/ipns/domain.EXAMPLE'], ['/ipns/www.domain.example']],
  [`/ipns/${key}`, [`/ipns/${rootOfName(key).modern()}`, `/ipns/${rootOfName(key).legacy()}`], []],
  [
    '//QmX9dhRcQcKUw3Ws8485T5a9dtjrSCQaUAHnG4iK9i4ceM',
    ['/ipfs/bafybeidjwik6im54nrpfg7osdvmx7zojl5oaxqel5cmsz46iuelwf5acja'],
    [`/ipfs/${one}`],
  ],
  [
    '//gW813G35CnLsy7gRYYHuf63hrz71U1xoLFDVeV7actx6oX',
    ['/ipfs/bafyb4ieqht3b2rssdmc7sjv2cy2gfdilxkfh7623nvndziyqnawkmo266a/path'],
    ['/ipfs/bafyb4ieqht3b2rssdmc7sjv2cy2gfdilxkfh7623nvndziyqnawkmo266a/path2'],
  ],
  [
    '//d9d295bde21f422d471a90f2a37ec53049fdf3e5fa3ee2e8f20e10003da429e7',
    ['/ipfs/bafybeiefwqslmf6zyyrxodaxx4vwqircuxpza5ri45ws3y5a62ypxti42e'],
    ['/ipfs/bafybeiefwqslmf6zyyrxodaxx4vwqircuxpza5ri45ws3y5a62ypxti42e/path'],
  ],
  [
    '//c555c4de78827ba42527dd3dc5398db38d6c0a8c345a88e0158b2d100f317e50',
    ['/ipns/bad-domain-name.tld'],
    ['/ipns/a.tld'],
  ],
])
  test(`${rule.slice(0, 12)}…${rule.slice(-12)} matches what the format says`, () => {
    const isDenied = judge([rule])
    assert.deepEqual([denied.filter(isDenied), served.filter(isDenied)], [denied, []])
  })

test('the last rule that matches decides, also among hashes, and a denied directory matches what is below it', () => {
  const path = fc.array(fc.constantFrom('a', 'ab', 'b'), { maxLength: 3 }).map((names) => names.join('/'))
  const cid = fc.constantFrom(one, two)
  const rule = fc.record({
    cid,
    path,
    form: fc.constantFrom('exact', 'prefix', 'modern', 'legacy'),
    allows: fc.boolean(),
  })

  const textOf = ({ cid, path, form, allows }) => {
    const modern = [cid.toV0(), path].filter(Boolean).join('/')
    const forms = {
      exact: `/ipfs/${cid}/${path}`,
      prefix: `/ipfs/${cid.toV0()}/${path}*`,
      modern: `//${base58btc.baseEncode(cidOf(modern).multihash.bytes)}`,
      legacy: `//${hash('sha256', `${cid}/${path}`)}`,
    }
    return (allows ? '!' : '') + forms[form]
  }

  fc.assert(
    fc.property(fc.array(rule, { maxLength: 12 }), cid, path, (rules, root, asked) => {
      const lastFor = (at) =>
        rules.findLastIndex(
          ({ cid, path, form }) => cid === root && (form === 'prefix' ? at.startsWith(path) : at === path),
        )
      const pathAndAbove = asked.split('/').map((_, at, names) => names.slice(0, at + 1).join('/'))
      const denies = (at) => rules[lastFor(at)]?.allows === false && lastFor(at) >= lastFor(asked)
      const expected = rules[lastFor(asked)]?.allows === false || pathAndAbove.some(denies)

      const isDenied = judge(rules.map(textOf))
      for (const other of ['a/b/a', 'b/a']) isDenied(`/ipfs/${root}/${other}`)
      assert.equal(isDenied(`/ipfs/${root}/${asked}`), expected)
    }),
    { numRuns: 500 },
  )
})

test('thousands of rules are all found, also if their hashes are consecutive', () => {
  const hashed = Array.from({ length: 5_000 }, (_, at) => `//${at.toString(16).padStart(24, '0').padEnd(64, '0')}`)
  const paths = Array.from({ length: 5_000 }, (_, at) => `/ipfs/${one}/${at}`)
  const isDenied = judge([...hashed, ...paths.filter((_, at) => at % 2 === 0)])

  assert.ok(paths.every((path, at) => isDenied(path) === (at % 2 === 0)))
})

test('a list gives the same rules however it is saved or split', async () => {
  const text = `version: 1\nname: Müller\n---\n# why\n/ipfs/${one}/%C3%A4 reason:dmca\n\n!/ipns/${key}  # later\n/ipfs/${two}/ä`
  const expected = (await linesOf(text)).map(({ number, rule }) => [number, rule])
  assert.deepEqual(
    expected.map(([number, { path }]) => [number, path]),
    [
      [5, 'ä'],
      [7, ''],
      [8, 'ä'],
    ],
  )

  const utf16 = Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}\r\n`, 'utf16le')
  const saved = [`\ufeff${text}`, text.replaceAll('\n', '\r'), utf16, Buffer.from(utf16).swap16()].map((it) =>
    Buffer.from(it),
  )
  await fc.assert(
    fc.asyncProperty(fc.constantFrom(...saved), fc.integer({ min: 2, max: 400 }), async (bytes, at) => {
      const lines = await linesOf(bytes.subarray(0, at), bytes.subarray(at))
      assert.deepEqual(
        lines.map(({ number, rule }) => [number, rule]),
        expected,
      )
    }),
  )
})

test('what may be a mistake is not taken for another rule, or for a header', async () => {
  const mistakes = [`${one}`, `/ipsf/${one}`, `/${one}`, `/ipfs/${one}/my file.txt`, `/ipfs/${one}/100%`, '/ipfs/bafy']
  for (const text of [
    ...mistakes,
    '/ipns/',
    '//abc',
    '/',
    '/*',
    `- /ipfs/${one}`,
    Buffer.from(`/ipfs/${one}/ä`, 'latin1'),
  ])
    assert.deepEqual((await linesOf(text))[0].rule, undefined, `${text}`)

  await assert.rejects(linesOf(`/ipfs/${one}\n---\n/ipfs/${two}`), /line 1 is a rule/)
  await assert.rejects(linesOf('version: 2\n---\n'), /version 2/)
  await assert.rejects(linesOf('x'.repeat(3 << 20)), /over 2 MiB/)
  assert.equal((await linesOf(`/ipfs/${one}\n`.repeat(20_000))).length, 20_000)
})

test('any bytes give lines or a refusal, and every rule can be indexed', async () => {
  const words = [
    '/',
    '//',
    '/ipfs/',
    '/ipns/',
    '!',
    '*',
    '%',
    '%2f',
    ' ',
    '\n',
    '\r',
    '---',
    '#',
    'Qm',
    '1',
    'f0155',
    '🚀',
  ]
  const piece = fc.oneof(fc.constantFrom(...words, `${one}`, key, '0'.repeat(64)), fc.string(), fc.uint8Array())

  await fc.assert(
    fc.asyncProperty(fc.array(piece, { maxLength: 30 }), async (pieces) => {
      const lines = await linesOf(...pieces).catch((error) => assert.equal(error.code, 'REQUEST_INVALID'))
      const rules = new RuleSet()
      for (const { rule } of lines ?? []) if (rule) rules.add(rule)
      assert.ok([undefined, 'denied', 'excepted'].includes(rules.verdictOn({ root: rootOfCid(two), path: 'a' })))
    }),
    { numRuns: 3_000 },
  )
})

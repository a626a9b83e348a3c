// The reachability of links: candidate URLs, evaluating probes, and that a probe request cannot fetch anything else.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { seededRandom } from '../../../../src/base/random.ts'
import type { PeerId } from '../../../../src/core/peer.ts'
import { answers, answerTries, questions } from '../../../../src/peer/node/link-tries.ts'
import { infoOf } from '../../../../src/peer/sharing/links/link-info.ts'
import { type Place, type ProbeResult, placesOf, verdictOf } from '../../../../src/peer/sharing/links/places.ts'
import { LinkReachability, type Others } from '../../../../src/peer/sharing/links/reachability.ts'
import { VirtualClock } from '../../../twins/clock.ts'

const around = {
  gateway: 'http://0.0.0.0:8101',
  publicUrl: '',
  own: ['127.0.0.1', '192.168.1.7'],
  told: [] as string[],
}

test('links begin with an address that others can reach', () => {
  const urls = (given: Partial<typeof around>) =>
    placesOf({ ...around, ...given }).map(({ url, for: whom }) => [url, whom])
  assert.deepEqual(urls({}), [['http://192.168.1.7:8101', 'home']])
  assert.deepEqual(urls({ gateway: 'http://127.0.0.1:8101' }), [['http://127.0.0.1:8101', 'machine']])
  assert.deepEqual(urls({ told: ['203.0.113.7', '192.168.1.7', '2001:db8::1'] }), [
    ['http://192.168.1.7:8101', 'home'],
    ['http://203.0.113.7:8101', 'everybody'],
  ])
  assert.deepEqual(urls({ publicUrl: 'https://files.example/shared' }), [['https://files.example/shared', 'everybody']])
  assert.deepEqual(urls({ publicUrl: 'http://nas.local' }), [['http://nas.local', 'home']])
  assert.deepEqual(urls({ own: ['127.0.0.1'] }), [['http://127.0.0.1:8101', 'machine']])
})

test('the verdict claims no more reachability than the probes show', async () => {
  const whom = ['machine', 'home', 'everybody'] as const
  const place = fc.record({
    url: fc.constantFrom('http://a', 'http://b', 'http://c', 'http://d'),
    for: fc.constantFrom(...whom),
    isOwn: fc.boolean(),
  })
  const tried = fc.record({
    by: fc.option(fc.constant('attic'), { nil: undefined }),
    isOutside: fc.boolean(),
    opened: fc.boolean(),
  })
  const tries = fc.array(fc.tuple(fc.nat(), tried), { maxLength: 12 })
  await fc.assert(
    fc.property(
      fc.uniqueArray(place, { minLength: 1, maxLength: 4, selector: ({ url }) => url }),
      tries,
      (places: Place[], given) => {
        const all: ProbeResult[] = given.map(([at, one]) => ({ ...one, place: places[at % places.length]! }))
        const { url, opens } = verdictOf(places, all)
        const opened = all.filter((one) => one.opened && one.place.url === url)
        if (opens === 'machine') return
        assert.ok(opened.length > 0)
        if (opens === 'everybody')
          assert.ok(opened.some(({ by, isOutside, place }) => !place.isOwn || (by && isOutside)))
      },
    ),
  )
})

/** A machine whose gateway listens everywhere, and a member that reaches the addresses in `open`. */
function machine({ open, remote }: { open: string[]; remote: string }) {
  const clock = new VirtualClock()
  const fetched: string[] = []
  const served = (isOpen: (url: string) => boolean) =>
    (async (url: string) => {
      fetched.push(url)
      if (!isOpen(url)) throw new Error('no answer')
      return new Response(`${opening.answer(url.split('/').at(-1)!)}\n`)
    }) as unknown as typeof fetch
  const attic = answerTries({ fetch: served((url) => open.some((one) => url.startsWith(one))), clock })
  const { signal } = new AbortController()
  const others: Others = {
    calls: { call: (_, request) => attic(request, 'laptop' as PeerId, { signal }) },
    connected: [{ peer: 'attic' as PeerId, remote, relayed: false }],
    addresses: ['/ip4/203.0.113.7/tcp/4101'],
    nameOf: (peer) => peer,
  }
  const opening: LinkReachability = new LinkReachability({
    publicUrl: () => '',
    others: () => others,
    own: () => around.own,
    fetch: served((url) => !url.includes('203.0.113.7')),
    clock,
    random: seededRandom(1),
  })
  opening.servedAt(around.gateway)
  return { opening, fetched, attic, clock }
}

test('a member probes the addresses, and its results count', async () => {
  const lan = 'http://192.168.1.7:8101/'
  const near = await machine({ open: [lan], remote: '/ip4/192.168.1.8/tcp/1' }).opening.base()
  assert.deepEqual([near.opens, near.url], ['home', 'http://192.168.1.7:8101'])
  assert.match(String(near.note), /^attic has reached the link in a test/)
  const shut = await machine({ open: [], remote: '/ip4/192.168.1.8/tcp/1' }).opening.base()
  assert.equal(shut.opens, 'machine')
  assert.match(String(shut.note), /firewall/)
  const far = await machine({
    open: [lan, 'http://203.0.113.7:8101/'],
    remote: '/ip4/198.51.100.1/tcp/1',
  }).opening.base()
  assert.deepEqual([far.opens, far.url], ['everybody', 'http://203.0.113.7:8101'])
})

test('a failed probe from another network does not count against a home address', async () => {
  const base = await machine({ open: [], remote: '/ip4/198.51.100.1/tcp/1' }).opening.base()
  assert.deepEqual([base.opens, base.url], ['home', 'http://192.168.1.7:8101'])
})

test('links.home offers private addresses only, the likeliest first', () => {
  const own = ['127.0.0.1', '172.17.0.1', '203.0.113.7', '192.168.1.7']
  const given = { ...around, gateway: 'http://127.0.0.1:8101', home: 'http://0.0.0.0:8103', own }
  assert.deepEqual(
    placesOf(given).map(({ url }) => url),
    ['http://192.168.1.7:8103', 'http://172.17.0.1:8103', 'http://127.0.0.1:8101'],
  )
  const places = placesOf({ ...given, own: ['127.0.0.1', '203.0.113.7'] })
  const tries = places.map((place) => ({ place, by: undefined, isOutside: false, opened: true }))
  assert.match(verdictOf(places, tries, { isHomeOpen: true }).note, /does not answer at a local network address/)
})

test('a probe request cannot make a member fetch other URLs', async () => {
  const { attic, fetched } = machine({ open: ['http'], remote: '' })
  const urls = [
    'http://192.168.1.1/reboot',
    'http://192.168.1.1/link/try/x?reboot',
    'file:///link/try/aaaaaaaaaaaaaaaaaaaaaaaaaa',
  ]
  const { signal } = new AbortController()
  const given = await attic(questions.encode({ urls, answer: 'a' }), 'laptop' as PeerId, { signal })
  assert.deepEqual([answers.decode(given), fetched], [[false, false, false], []])
})

test('a link reaches as far as the widest of its URL, its ticket and the gateway', () => {
  const link = { secret: 's', ref: 'photos', name: 'photos', madeMs: 0, ticket: { text: 't', opens: 'everybody' } }
  const local = { url: 'http://127.0.0.1:8101', opens: 'machine' }
  assert.partialDeepStrictEqual(infoOf(link, local), { opens: 'everybody', urlOpens: 'machine' })

  const atHub = infoOf({ ...link, ticket: undefined }, { url: 'http://hub', opens: 'home' }, { opens: 'everybody' })
  assert.partialDeepStrictEqual(atHub, { opens: 'everybody', urlOpens: 'home' })
})

// Finds the *hub*, a reachable peer that passes requests on, through which a link opens in any browser. It asks each
// connected hub for its URL, and tests that URL.

import { base32 } from 'multiformats/bases/base32'
import * as advice from '../../../advice/web-links.ts'
import { reaches } from '../../../api/links.ts'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf, sentenceOf, suggestionsOf } from '../../../base/errors.ts'
import { httpGet } from '../../../base/outgoing.ts'
import type { Random } from '../../../base/random.ts'
import { Advised, advise, joinSentences, type Sentence } from '../../../base/suggestions.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Connected } from '../../../core/ports.ts'
import { times } from '../../../core/times.ts'
import { NodeError } from '../../home/errors.ts'
import { respondsWith } from '../../node/link-tries.ts'
import type { Online } from '../../node/online.ts'
import { placesOf } from './places.ts'
import type { Base, LinkReachability } from './reachability.ts'
import { type Offer, offerProtocol, offers, readHead } from './web-protocol.ts'

interface WebDeps {
  needOnline: () => Online
  opening: LinkReachability
  clock: Clock
  random: Random
}

/** The base URL that the most people can open. Throws CONFIG_INVALID, with the obstacle at each hub. */
export async function webBase(deps: WebDeps, { signal }: Abortable): Promise<Base> {
  const online = deps.needOnline()
  const hubs = online.host.network.connected().filter(({ peer }) => isOwnHub(online, peer))
  if (hubs.length === 0) throw new NodeError('CONFIG_INVALID', advice.noHub)

  const results = await Promise.allSettled(hubs.map((hub) => baseAt(deps, hub, { signal })))
  signal?.throwIfAborted()

  const bases: Base[] = []
  const failures: unknown[] = []
  for (const result of results) {
    if (result.status === 'fulfilled') bases.push(result.value)
    else failures.push(result.reason)
  }

  const [best] = bases.toSorted((one, other) => rankOf(other) - rankOf(one))
  if (best) return best

  const obstacles = failures.map((failure) => new Advised(sentenceOf(failure), suggestionsOf(failure)))
  throw new NodeError('CONFIG_INVALID', joinSentences(obstacles, '; '))
}

export function isOwnHub({ knownHubs }: Pick<Online, 'knownHubs'>, peer: PeerId): boolean {
  return knownHubs.wanted().some((hub) => hub.peer === peer)
}

/** A wider reach counts first, and then encryption. */
function rankOf({ opens, url }: Base): number {
  const reachRank = reaches.indexOf(opens)
  const encryptionBonus = url.startsWith('https:') ? 1 : 0
  return 2 * reachRank + encryptionBonus
}

async function baseAt(deps: WebDeps, hub: Connected, { signal }: Abortable): Promise<Base> {
  const { opening, clock, random } = deps
  const { host, machines } = deps.needOnline()
  const name = machines.names.get(hub.peer) ?? hostOf(hub) ?? hub.peer
  const obstacle = (what: Sentence): Error => new NodeError('CONFIG_INVALID', advise`the hub ${name} ${what}`)

  const offer = await askOffer(deps, hub.peer, { signal }).catch((error: unknown) => {
    if (codeOf(error) === 'PROTOCOL_UNSUPPORTED') throw obstacle(advice.unsupported)
    throw obstacle(`does not answer: ${sentenceOf(error)}`)
  })
  if (offer.state === 'off') throw obstacle(advice.off)
  if (offer.state === 'unlisted') throw obstacle(advice.unlisted(host.network.self))

  const hubUrl = urlOf(offer, hub)
  if (!hubUrl) throw obstacle(advice.noUrl)

  const url = `${hubUrl}/at/${host.network.self}`
  // Fetch a random question through the hub. Only this peer can give the right answer to it.
  const question = base32.baseEncode(random.bytes(16))
  const probe = `${url}/link/try/${question}`
  const isReached = await respondsWith({ fetch: httpGet, clock }, probe, opening.answer(question), signal)
  if (!isReached) throw obstacle(advice.unreached(hubUrl))

  // Only to classify the URL by who can reach it.
  const [place] = placesOf({ gateway: url, publicUrl: url, own: [], told: [] })
  const exposure = url.startsWith('https:') ? '' : '; without HTTPS, so does every network on the way to a visitor'
  const note = `this machine has reached it through the hub ${name}. The hub sees the content and any password${exposure}`

  return { url, opens: place!.for, note }
}

function askOffer({ needOnline, clock }: WebDeps, hub: PeerId, options: Abortable): Promise<Offer> {
  const ask = async (signal: AbortSignal): Promise<Offer> => {
    const channel = await needOnline().host.network.open(hub, [offerProtocol], { signal })
    try {
      return (await readHead(channel, offers, { signal })).head
    } finally {
      channel.abort(new Error('the query for the URL has ended'))
    }
  }

  return withDeadline(clock, times.askMs, 'asking for its URL', ask, options)
}

function urlOf({ url, port }: Offer, hub: Connected): string | undefined {
  if (url !== '') return URL.parse(url)?.href.replace(/\/$/, '')

  const host = hostOf(hub)
  return host && port > 0 ? `http://${host}:${port}` : undefined
}

/** Undefined if the connection does not show the hub's own address. */
function hostOf({ remote, relayed }: Connected): string | undefined {
  if (relayed) return undefined

  const [, family, host] = /^\/(ip[46]|dns[46]?)\/([^/]+)\/tcp\//.exec(remote) ?? []
  return family === 'ip6' ? `[${host}]` : host
}

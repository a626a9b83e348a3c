// The protocol by which a member asks the others what they serve, and the conclusions from their answers. Pure.
import * as commands from '../../../advice/commands.ts'
import type { Published } from '../../../api/publishing.ts'
import { advise, joinSentences, type Sentence } from '../../../base/suggestions.ts'
import type { PeerId } from '../../../core/peer.ts'
import { cid, flag, list, map, maps, maybe, message, sentence, type TypeOf, word } from '../../../core/shapes.ts'
import { NodeError } from '../../home/errors.ts'

export const publishingProtocol = '/potluck/publishing/1.0.0'

/** These keep an answer far below the size limit of a call. */
export const askedMax = 100
export const addressesMax = 16
export const containingMax = 8
const textMax = 400

const why = sentence('reason', textMax)
const copyState = maps('copy', 'kind', { unknown: {}, fetching: {}, serving: {}, failing: { why } })
export type CopyState = TypeOf<typeof copyState>

/** `absent`: the block is in no publication that this member serves. `once`: its record is not renewed. */
const recordState = word('state of a provider record', ['absent', 'waiting', 'once', 'renewed'])
export type RecordState = TypeOf<typeof recordState>

const report = maps('report', 'kind', {
  off: {},
  starting: {},
  failing: { why },
  listening: {
    addresses: list('list of addresses', sentence('address', textMax), addressesMax),
    hasDht: flag,
    isUnreachable: flag,
    /** In the order of the question. */
    copies: list('list of copies', copyState, askedMax),
    /** In the same order. */
    records: maybe(list('list of provider records', recordState, askedMax)),
    /** The URL at which its public gateway listens. */
    gateway: maybe(sentence('URL', textMax)),
    hasOnlyGateway: maybe(flag),
    /** Some other publications that contain the question's first CID. Absent if the member cannot tell. */
    containing: maybe(list('list of CIDs', cid('CID'), containingMax)),
  },
})
export type Report = TypeOf<typeof report>

const refuse = (what: string): Error => new NodeError('REQUEST_INVALID', `a member sent ${what}`)
export const reports = message(report, { refuse })

/**
 * `hasChanged`: the sender has just written these records, so the receiver should read them again. `isUrgent`: a user
 * waits for these CIDs to be announced.
 */
const question = map('question', { cids: list('list of CIDs', cid('CID'), askedMax), hasChanged: flag, isUrgent: flag })
export type Question = TypeOf<typeof question>
export const questions = message(question, { refuse })

export interface Answer {
  peer: PeerId
  name: string
  report: Report | { kind: 'silent' }
}

/** What a member does with the CID at this index of the question. */
export function stateOf({ report }: Answer, at = 0): CopyState | { kind: 'off' | 'starting' | 'silent' } {
  return report.kind === 'listening' ? (report.copies[at] ?? { kind: 'unknown' }) : report
}

/** The most that any member has done for the provider record of the question's first CID. */
export function recordStateOf(answers: readonly Answer[]): RecordState {
  const states = answers.map(({ report }) => (report.kind === 'listening' ? report.records?.[0] : undefined))
  return (['renewed', 'once', 'waiting'] as const).find((state) => states.includes(state)) ?? 'absent'
}

/** Why no member has announced the question's first CID. */
export function whyUnannounced(answers: readonly Answer[]): Sentence {
  const hosts = answers.map(({ report }) => report).filter((report) => report.kind === 'listening')
  if (hosts.length > 0 && hosts.every(({ hasOnlyGateway }) => hasOnlyGateway))
    return "only a gateway serves it; set 'public.listen' on a serving member"

  const showing = hosts.filter(({ records }) => records && records[0] !== 'absent')

  if (showing.some(({ hasDht }) => hasDht)) return 'no DHT server or hub has accepted the record'
  if (showing.length > 0) return "no DHT server or hub is reachable; check 'public.bootstrap' on the serving members"
  return whyUnserved(answers, 0)
}

type Serving = Pick<Published, 'servers' | 'addresses' | 'gateways' | 'note'>

export function servingOf(answers: readonly Answer[], at = 0): Serving {
  const serving = answers.filter((answer) => stateOf(answer, at).kind === 'serving')
  const hosts = serving.map(({ report }) => report).filter((report) => report.kind === 'listening')
  const gateways = hosts.flatMap(({ gateway }) => gateway ?? [])
  const found = {
    servers: serving.map(({ peer }) => peer),
    addresses: hosts.flatMap(({ addresses }) => addresses),
    ...(gateways.length > 0 && { gateways }),
  }

  if (hosts.length === 0) return { ...found, note: String(whyUnserved(answers, at)) }

  const failures = answers.filter((answer) => stateOf(answer, at).kind === 'failing')
  const notes = [whyUnfindable(hosts) ?? [], ...failures.map((answer) => obstacleOf(answer, at) ?? [])].flat()
  return notes.length > 0 ? { ...found, note: notes.join('; ') } : found
}

/** Why others may not find what these members serve. */
function whyUnfindable(servers: readonly Extract<Report, { kind: 'listening' }>[]): string | undefined {
  const hosts = servers.filter(({ hasOnlyGateway }) => !hasOnlyGateway)
  if (hosts.length === 0) return undefined

  if (hosts.every(({ isUnreachable }) => isUnreachable))
    return 'others cannot connect to the members that serve it; open the port of public.listen'
  if (hosts.every(({ addresses }) => addresses.length === 0))
    return 'no serving member knows an address at which others reach it; set public.announce there'
  if (hosts.some(({ hasDht }) => hasDht)) return undefined

  const advice = `'${commands.config('public.bootstrap', 'public')}' on a serving member joins the public one; if that is set, check its connection`
  return `it is served but not announced, because no DHT has been reached; ${advice}`
}

function whyUnserved(answers: readonly Answer[], at: number): Sentence {
  const reasons: Sentence[] = answers.flatMap((answer) => obstacleOf(answer, at) ?? [])

  const kinds = answers.map(({ report }) => report.kind)
  if (kinds.every((kind) => kind === 'off' || kind === 'silent'))
    reasons.push(
      advise`run '${commands.config('public.listen', '/ip4/0.0.0.0/tcp/4001')}' on a member that others can reach`,
    )

  const verb = kinds.includes('silent') ? 'is known to serve' : 'serves'
  return advise`no member ${verb} it: ${joinSentences(reasons, '; ')}`
}

/** Undefined for a member that is not meant to serve. */
function obstacleOf(answer: Answer, at: number): string | undefined {
  const state = stateOf(answer, at)
  if (state.kind === 'off') return undefined
  if (state.kind === 'silent') return `${answer.name} does not answer`
  if (state.kind === 'failing') return `${answer.name} has failed (${state.why})`
  if (state.kind === 'fetching') return `${answer.name} is still fetching it`

  return `${answer.name} has not begun yet`
}

/** After `unpublish`: names the members that have not confirmed it. */
export function unconfirmedOf(answers: readonly Answer[]): { unconfirmed: PeerId[]; note?: string } {
  const mayServe = answers.filter((answer) => ['serving', 'fetching', 'silent'].includes(stateOf(answer).kind))
  const unconfirmed = mayServe.map(({ peer }) => peer)
  if (unconfirmed.length === 0) return { unconfirmed }

  const names = mayServe.map(({ name }) => name).join(', ')
  return {
    unconfirmed,
    note: `not confirmed by ${names}; a member with public.listen or public.gateway serves it until it learns of this`,
  }
}

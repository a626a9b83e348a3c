// Opens the protocols that let any member take any S3 request: forwarded writes, listings of uploads, and requests that
// are relayed to the member that stores an upload. src/peer/buckets has their messages.
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { Scope } from '../../base/scope.ts'
import { membersOnly, restricted } from '../../core/members-only.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Admission, AnswerCall, Calls, Channel, Network } from '../../core/ports.ts'
import type { Components } from './assemble.ts'

const writesProtocol = '/potluck/bucket-writes/1'
const uploadListsProtocol = '/potluck/upload-lists/1'
const relayProtocol = '/potluck/upload-relay/1'

/** Requests that one member relays to another at a time. Clients send about ten parts at once, and retry a refusal. */
const relaysMax = 64

export interface BucketAnswers {
  answerForwarded: AnswerCall
  uploadHosts: { answerList: AnswerCall; answerRelayed: (channel: Channel) => Promise<void> }
}

export interface BucketProtocols {
  writes: Calls
  uploadLists: Calls
  openRelay(peer: PeerId, options: Abortable): Promise<Channel>
}

interface Deps {
  host: { network: Network; admission: Admission }
  served?: BucketAnswers
  clock: Clock
}

const refuse = (): Promise<never> => Promise.reject(new Error('this peer serves no buckets'))

export async function openBucketProtocols(
  { host, served, clock }: Deps,
  { openCalls, circles }: Components,
  scope: Scope,
): Promise<BucketProtocols> {
  const { membership, includes } = circles.readable
  const network = membersOnly(restricted(host.network, includes), { membership, admission: host.admission, clock })
  const { answerList = refuse, answerRelayed = refuse } = served?.uploadHosts ?? {}

  scope.defer(await network.handle(relayProtocol, { streamsMax: relaysMax }, answerRelayed))
  return {
    writes: scope.use(await openCalls({ protocol: writesProtocol, answer: served?.answerForwarded ?? refuse })),
    uploadLists: scope.use(await openCalls({ protocol: uploadListsProtocol, answer: answerList })),
    openRelay: (peer, options) =>
      network.open({ peer, addresses: membership.member(peer)?.addresses ?? [] }, [relayProtocol], options),
  }
}

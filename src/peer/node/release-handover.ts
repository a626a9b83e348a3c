// The protocol by which a leaving member hands a job that ends pins (ground/pins/replace/jobs.ts) to another one.
import type { Abortable } from '../../base/abort.ts'
import { limits } from '../../core/limits.ts'
import type { AnswerCall, Calls } from '../../core/ports.ts'
import { may } from '../../core/rights.ts'
import { bytes, flag, message, row, type TypeOf, word } from '../../core/shapes.ts'
import { NodeError } from '../home/errors.ts'
import type { Components } from './assemble.ts'

export const releaseHandoverProtocol = '/potluck/release-handover/1'

const handedJob = row('job', {
  kind: word('kind of job', ['replacement', 'nameWrite']),
  row: bytes('job', limits.recordValueBytesMax),
})
export type HandedJob = TypeOf<typeof handedJob>

/** Stores a job durably. One that is not `isFromAdmin` must not get this machine's rights. */
export type InheritRelease = (job: HandedJob, sender: { isFromAdmin: boolean }) => Promise<void>

type Cluster = Pick<Components, 'ledger' | 'members'>

const refuse = (what: string): NodeError => new NodeError('REQUEST_INVALID', `a member sent ${what}`)
const jobCodec = message(handedJob, { refuse })
const verdictCodec = message(flag, { refuse })

export function answerReleaseHandover({ ledger, members }: Cluster, inherit: InheritRelease | undefined): AnswerCall {
  return async (request, from) => {
    const areReaders = [from, members.self].every((peer) => ledger.roleOf(peer) !== 'storage')
    const isStaying = members.member(members.self)?.state === 'joined'
    if (!inherit || !areReaders || !isStaying || !members.proven(from)) return verdictCodec.encode(false)

    await inherit(jobCodec.decode(request), { isFromAdmin: may(ledger, from, 'skipTrash') })
    return verdictCodec.encode(true)
  }
}

/** Returns a function that offers a job to the online members in turn, and says whether one has taken it. */
export function releaseHeirs(
  { members }: Cluster,
  calls: Calls,
  { signal }: Abortable,
): (job: HandedJob) => Promise<boolean> {
  const heirs = members
    .members()
    .filter(({ peer, state, liveness }) => peer !== members.self && state === 'joined' && liveness === 'alive')

  return async (job) => {
    // A member that refuses or fails, as one of 0.7.0 does, is not asked again.
    for (; heirs.length > 0; heirs.shift()) {
      const answering = calls.call(heirs[0]!.peer, jobCodec.encode(job), { signal })
      if (await answering.then(verdictCodec.decode, () => false)) return true
      signal?.throwIfAborted()
    }
    return false
  }
}

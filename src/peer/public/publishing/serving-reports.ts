// The protocol by which members ask each other which published content they serve. It is registered at its first use.
// reports.ts has its messages.
import type { CID } from 'multiformats/cid'
import { codeOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import type { Member } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Calls } from '../../../core/ports.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import { type Answer, publishingProtocol, type Question, questions, type Report, reports } from './reports.ts'
import { type StateKind, settle } from './settling.ts'

interface ServingReportsDeps extends Pick<OnlineDeps, 'clock' | 'log'> {
  needOnline: () => Online
}

export class ServingReports {
  readonly #deps: ServingReportsDeps
  readonly #answer: (question: Question) => Promise<Report>
  #calls: Promise<Calls> | undefined

  /** `answer` gives this machine's own report. */
  constructor(deps: ServingReportsDeps, answer: (question: Question) => Promise<Report>) {
    this.#deps = deps
    this.#answer = answer
  }

  /** Tells the members that the records have changed, and waits as `settle` does. Skips the `silent` ones. */
  settle(
    cids: readonly CID[],
    transientStates: readonly StateKind[],
    signal: AbortSignal,
    silent: readonly PeerId[] = [],
  ): Promise<Answer[][]> {
    const ask = (question: Question) => this.askAll(question, signal, silent)
    return settle({ ask, clock: this.#deps.clock }, cids, transientStates, signal)
  }

  async askAll(question: Question, signal: AbortSignal, silent: readonly PeerId[] = []): Promise<Answer[]> {
    const online = this.#deps.needOnline()
    const { membership } = online.components.circles.readable
    const calls = await this.open(online)

    const ask = async ({ peer, liveness }: Member): Promise<Answer['report']> => {
      if (peer === membership.self) return await this.#answer(question)
      if (liveness === 'dead' || silent.includes(peer)) return { kind: 'silent' }

      try {
        return reports.decode(await calls.call(peer, questions.encode(question), { signal }))
      } catch (error) {
        signal.throwIfAborted()
        return { kind: codeOf(error) === 'PROTOCOL_UNSUPPORTED' ? 'off' : 'silent' }
      }
    }

    const members = membership.members().filter(({ state }) => state !== 'left')
    return await Promise.all(
      members.map(async (member) => {
        const { peer } = member
        return { peer, name: online.machines.names.get(peer) ?? peer, report: await ask(member) }
      }),
    )
  }

  open({ components }: Online): Promise<Calls> {
    this.#calls ??= components.openCalls({
      protocol: publishingProtocol,
      answer: async (request) => reports.encode(await this.#answer(questions.decode(request))),
    })

    return this.#calls
  }

  close(): void {
    this.#calls?.then((calls) => calls[Symbol.asyncDispose]()).catch(logged(this.#deps.log, 'close a protocol'))
    this.#calls = undefined
  }
}

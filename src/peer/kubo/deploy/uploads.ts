// Remembers which blocks each deploy key has uploaded, so that it can pin them in a later call. Behind a load balancer
// that call may reach another admin, which then asks this one. A machine without uploads registers no protocol.
import type { CID } from 'multiformats/cid'
import { logged, useFallback } from '../../../base/failures.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { hourMs } from '../../../base/quantities.ts'
import { deleteRows, hasRows, rowBatches } from '../../../content/store/table.ts'
import { sha256Text } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { AnswerCall, Calls, Table } from '../../../core/ports.ts'
import { requireRight } from '../../../core/rights.ts'
import { cid, flag, list, map, message, text } from '../../../core/shapes.ts'
import { NodeError } from '../../home/errors.ts'
import type { RpcDeps } from '../deps.ts'

const protocol = '/potluck/key-uploads/1'

/** An upload counts in its own period and in the next, and so at least as long as a removed pin can be restored. */
const periodMs = 7 * 24 * hourMs
/** Keeps a question far below the size limit of a call. */
const askedMax = 250

const refuse = (what: string): Error => new NodeError('REQUEST_INVALID', `a member sent ${what}`)
const questions = message(
  map('question', { keyId: text('key', 64), cids: list('list of CIDs', cid('CID'), askedMax) }),
  {
    refuse,
  },
)
const answers = message(list('answer', flag, askedMax), { refuse })

export type KeyUploadsDeps = Pick<RpcDeps, 'store' | 'peer' | 'needOnline' | 'clock' | 'log'>

export class KeyUploads {
  readonly #deps: KeyUploadsDeps
  readonly #table: Table
  #isServing = false
  #calls: Promise<Calls> | undefined

  constructor(deps: KeyUploadsDeps) {
    this.#deps = deps
    this.#table = deps.store.table('key-uploads')
    if (hasRows(this.#table)) this.#serve()
  }

  async note(keyId: string, cids: readonly CID[]): Promise<void> {
    const period = this.#period()
    this.#serve()
    await deleteRows(this.#table, rowBatches(this.#table, { to: prefixOf(period - 1) }))

    for (const chunk of chunksOf(cids, limits.tableBatchMax))
      await this.#table.write(chunk.map((cid) => ({ put: rowOf(period, keyId, cid), value: new Uint8Array() })))
  }

  isHere(keyId: string, cid: CID): boolean {
    const period = this.#period()
    return [period, period - 1].some((each) => this.#table.get(rowOf(each, keyId, cid)) !== undefined)
  }

  /** Those of the blocks that the key has uploaded to no other admin that answers, in the same order. */
  async notElsewhere(keyId: string, cids: readonly CID[], signal: AbortSignal): Promise<readonly CID[]> {
    const { members, ledger } = this.#deps.needOnline().components
    this.#serve()
    const calls = await this.#calls
    let rest = cids

    for (const { peer, liveness } of members.members()) {
      if (!calls || peer === members.self || liveness === 'dead' || ledger.roleOf(peer) !== 'admin') continue

      const unknown: CID[] = []
      let isAnswering = true
      for (const asked of chunksOf(rest, askedMax)) {
        const question = questions.encode({ keyId, cids: asked })
        const known: readonly boolean[] | undefined = isAnswering
          ? await calls.call(peer, question, { signal }).then(answers.decode).catch(useFallback)
          : undefined
        signal.throwIfAborted()

        isAnswering = known !== undefined
        unknown.push(...asked.filter((_, at) => !known?.[at]))
      }
      rest = unknown
    }

    return rest
  }

  #period(): number {
    return Math.floor(this.#deps.clock.nowMs() / periodMs)
  }

  #serve(): void {
    if (this.#isServing) return
    this.#isServing = true

    const answer: AnswerCall = async (request, from) => {
      requireRight(this.#deps.needOnline().components.ledger, from, 'publish')
      const { keyId, cids } = questions.decode(request)
      return answers.encode(cids.map((cid) => this.isHere(keyId, cid)))
    }

    this.#deps.peer.follow(({ components }) => {
      const calls = components.openCalls({ protocol, answer })
      this.#calls = calls
      calls.catch(logged(this.#deps.log, 'open a protocol'))

      return () =>
        void calls.then((open) => open[Symbol.asyncDispose]()).catch(logged(this.#deps.log, 'close a protocol'))
    })
  }
}

/** Rows sort by their period, so that the old ones are one range. */
function prefixOf(period: number): string {
  return `${String(period).padStart(8, '0')}/`
}

/** The multihash is hashed, because that of an inline block can be too long for a table. */
function rowOf(period: number, keyId: string, { multihash }: CID): string {
  return `${prefixOf(period)}${keyId}/${sha256Text(multihash.bytes, 'hex').slice(0, 40)}`
}

// Finds the local pins that lack a block. A cluster's pins have a check of their own (content/pins/loss-check.ts).
//
// The store does not know which pins link to a block, so a loss has all pins compared with the catalog once; no file
// data is read. While nothing is lost, a question costs one lookup.
import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import { type Abortable, abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import { logged } from '../../../base/failures.ts'
import { limits } from '../../../core/limits.ts'
import type { Table } from '../../../core/ports.ts'
import { type Kind, keyOfNode, walkBlocks } from '../../../core/walk.ts'
import type { OnlineDeps } from '../../node/online.ts'
import type { Operations } from '../in-flight.ts'

interface DamagedPinsDeps extends Pick<OnlineDeps, 'store' | 'linksOf' | 'clock' | 'random' | 'log'> {
  operations: Operations
  /** True while this peer runs as a member, whose cluster checks and repairs its pins. */
  isMember: () => boolean
}

export interface DamagedPin {
  root: CID
  /** The first block that it lacks. */
  missing: CID
}

/** For large DAGs that were walked, the first block that each lacks, if any. Pins that contain them stop there. */
type Verdicts = Map<string, CID | undefined>

/**
 * Exists while a pin may be damaged. The store's own records of losses do not suffice: they leave out changed files
 * that were added by reference, and a collection drops those of leaves.
 */
const suspicionRow = 'suspected'

export function repairAdvice(root: CID | string): string {
  return `add the content again, or fetch it from another peer with '${commands.pinAdd(`${root}`)}'`
}

export class DamagedPins {
  readonly #deps: DamagedPinsDeps
  readonly #table: Table
  /** By `keyOfNode` of the root. */
  #damaged = new Map<string, DamagedPin>()
  /** True if `#damaged` may lack a pin. */
  #isOutdated: boolean
  #checking: Promise<void> | undefined

  /** Called when a check has ended. */
  onChecked: () => void = () => {}

  constructor(deps: DamagedPinsDeps) {
    this.#deps = deps
    this.#table = deps.store.table('damaged-pins')
    this.#isOutdated = deps.store.hasLosses || this.#table.get(suspicionRow) !== undefined
    deps.store.onLost(() => void this.suspect())
  }

  /** Has the next question check all pins. Outside a cluster, that also holds after a restart. */
  async suspect(): Promise<void> {
    this.#isOutdated = true
    if (!this.#deps.isMember()) await this.#storeSuspicion(true)
  }

  /** The result of the last check, without the pins that were removed or may have been repaired since. */
  get known(): DamagedPin[] {
    const { store } = this.#deps
    if (this.#damaged.size === 0) return []

    return [...this.#damaged.values()].filter(({ root, missing }) => store.pins.get(root) && !store.has(missing))
  }

  /** Checks all pins, unless nothing was lost or repaired since the last time. The check outlasts an aborted call. */
  async all({ signal }: Abortable): Promise<DamagedPin[]> {
    const { operations } = this.#deps
    if (this.known.length < this.#damaged.size) this.#isOutdated = true

    if (this.#isOutdated) this.#checking ??= operations.run({}, (signal) => this.#check({ signal }))
    if (this.#checking) await abortable(this.#checking, signal)

    return this.known
  }

  /** The first block that a pin lacks. Undefined if it is complete. */
  async missingFrom(root: CID, options: Abortable): Promise<CID | undefined> {
    const { store } = this.#deps
    if (!store.has(root)) return root

    const missing = this.#damaged.get(keyOfNode(root))?.missing
    if (missing && !store.has(missing)) return missing

    const isKnownComplete = !missing && !this.#isOutdated && !this.#checking
    return isKnownComplete ? undefined : await this.#firstMissing(root, new Map(), options)
  }

  async #check(options: Abortable): Promise<void> {
    try {
      // Reading a node can reveal another loss.
      do {
        this.#isOutdated = false
        this.#damaged = await this.#findDamaged(options)
        await this.#storeSuspicion(this.#damaged.size > 0 || this.#isOutdated)
      } while (this.#isOutdated)
    } catch (error) {
      this.#isOutdated = true
      throw error
    } finally {
      this.#checking = undefined
    }

    this.onChecked()
  }

  async #findDamaged(options: Abortable): Promise<Map<string, DamagedPin>> {
    const breaks = new Breaks(this.#deps.clock)
    const verdicts: Verdicts = new Map()
    const damaged = new Map<string, DamagedPin>()

    for (const { cid: root } of this.#deps.store.pins.list()) {
      await breaks.due(options)
      const missing = await this.#firstMissing(root, verdicts, options)
      if (missing) damaged.set(keyOfNode(root), { root, missing })
    }

    return damaged
  }

  async #firstMissing(root: CID, verdicts: Verdicts, { signal }: Abortable): Promise<CID | undefined> {
    const { store, linksOf, clock, random } = this.#deps
    let missing: CID | undefined
    let blockCount = 0

    const visit = (cid: CID, kind: Kind | 'unreadable'): undefined => {
      if (kind === 'unreadable' || !store.has(cid)) missing ??= cid
      blockCount++
    }
    const skips = (node: CID): boolean => {
      missing ??= verdicts.get(keyOfNode(node))
      return missing !== undefined || verdicts.has(keyOfNode(node))
    }

    await walkBlocks({ readable: store, linksOf, clock, random }, root, visit, { skips, signal })
    if (blockCount >= limits.rememberedFromBlocks) verdicts.set(keyOfNode(root), missing)

    return missing
  }

  async #storeSuspicion(isSuspected: boolean): Promise<void> {
    const isStored = this.#table.get(suspicionRow) !== undefined
    if (isStored === isSuspected) return

    const operation = isSuspected ? { put: suspicionRow, value: new Uint8Array() } : { delete: suspicionRow }
    await this.#table.write([operation]).catch(logged(this.#deps.log, 'note whether a pin may be damaged'))
  }
}

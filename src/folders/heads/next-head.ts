// Gathers what this machine's next head would say (see publisher.ts). A head names the folder's state, and in a private
// folder also the `grouped` state. Its other fields are its *facts*.

import type { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import { times } from '../../core/times.ts'
import type { Head } from '../registry/records.ts'
import type { PublishedFolder } from './published-folder.ts'

export interface Reading {
  root: CID | undefined
  /** What the disk lacks, and why. */
  disk: Pick<Head, 'files' | 'bytes' | 'why' | 'trouble'>
  /** The fields that describe this machine's copy. */
  replica: Pick<Head, 'isWhole' | 'keeps' | 'grouped' | 'acceptsPushes' | 'isScanning' | 'isFirstScan'>
  /** The facts as a text, for comparison. */
  facts: string
  /** The states and the facts. A head is due when this changes. */
  fingerprint: string
  isDiskQuiet: boolean
}

export class NextHead {
  readonly #deps: { clock: Clock }
  readonly #folder: PublishedFolder
  /** The day number that is part of the facts. */
  #day = 0

  constructor(deps: { clock: Clock }, folder: PublishedFolder) {
    this.#deps = deps
    this.#folder = folder
  }

  /** `isFirst`: this process has not published a head yet. */
  read({ isFirst }: { isFirst: boolean }): Reading {
    const root = this.#folder.state.cid
    const diskStatus = this.#folder.disk.status()
    const { files, bytes } = diskStatus.missing
    const why = this.#folder.options.mode === 'send' ? 'it only sends its own changes' : diskStatus.missing.why
    const trouble = diskStatus.why ?? diskStatus.failure

    const replica: Reading['replica'] = { ...this.#folder.replication.head() }
    if (diskStatus.state === 'scanning') replica.isScanning = true
    if (this.#folder.completeness.isFirstScan) replica.isFirstScan = true

    // The day is part of the facts, so that a head that must be published daily counts as changed.
    if (isFirst || this.#folder.needsDailyHead)
      this.#day = Math.floor(this.#deps.clock.nowMs() / times.folderForgetEveryMs)

    // The facts say only whether there is a grouped state, and not which one it is.
    const { grouped, ...otherFields } = replica
    const replicaFacts = { ...otherFields, hasGrouped: Boolean(grouped) }
    const facts = JSON.stringify([files, bytes, why, trouble, replicaFacts, this.#day])

    const fingerprint = `${root} ${grouped} ${facts}`
    const isDiskQuiet = diskStatus.state === 'watching' && !diskStatus.isWriting
    return { root, disk: { files, bytes, why, trouble }, replica, facts, fingerprint, isDiskQuiet }
  }
}

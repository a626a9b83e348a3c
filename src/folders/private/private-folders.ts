// Manages the private folders whose keys this machine has. Each is opened as soon as the ledger (the signed history of
// readers and keys) supplies a key, and reopened when the machine's access changes. Aliases, which map the CIDs of
// encrypted blocks to stored plaintext, are removed once that plaintext is gone.
import type { CID } from 'multiformats/cid'
import { sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { chunksOf } from '../../base/parallel.ts'
import { hourMs } from '../../base/quantities.ts'
import { Scope } from '../../base/scope.ts'
import { Turns } from '../../base/turns.ts'
import { chore, runWorkers, type StepResult, WakeableWorker, type Worker } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { counted } from '../../core/units.ts'
import { levelIn, readersIn } from '../../network/rights/state.ts'
import { privateLimits } from './limits.ts'
import { PrivateFolder, type PrivateFolderDeps } from './private-folder.ts'

export interface PrivateFoldersDeps extends Omit<PrivateFolderDeps, 'records' | 'pins'> {
  openVault: () => Promise<Pick<PrivateFolderDeps, 'records' | 'pins'>>
  isForgotten: (peer: PeerId) => boolean
}

export class PrivateFolders extends WakeableWorker implements AsyncDisposable {
  readonly name = 'private folders'
  readonly deps: PrivateFoldersDeps
  readonly #open = new Map<string, PrivateFolder>()
  readonly #turns = new Turns()
  readonly #scope = new Scope()
  #isClosed = false

  private constructor(deps: PrivateFoldersDeps) {
    super()
    this.deps = deps
    this.#scope.defer(() =>
      this.#turns.run(async () => {
        this.#isClosed = true
        for (const folder of this.#open.values()) await folder[Symbol.asyncDispose]()
      }),
    )
  }

  static async open(deps: PrivateFoldersDeps): Promise<PrivateFolders> {
    const folders = new PrivateFolders(deps)
    const { ledger, membership, log } = deps
    await folders
      .current()
      .catch((error: unknown) => log.warn(`a private folder could not be opened: ${sentenceOf(error)}`))

    runWorkers(folders.#scope, deps, [folders, folders.#aliasSweeper()])
    folders.#scope.defer(ledger.onChange(() => folders.wake()))

    // Wake the worker when the view of the members changes, or when a machine that has left is forgotten. The latter
    // only shortens the member list.
    let memberCount = membership.members().length
    const onMembers = ({ view: hasViewChanged }: { view: boolean }): void => {
      const previousCount = memberCount
      memberCount = membership.members().length
      const haveMembersChanged = hasViewChanged || memberCount < previousCount
      if (haveMembersChanged && !ledger.isEmpty) folders.wake()
    }
    folders.#scope.defer(membership.onChange(onMembers))
    return folders
  }

  /** The private folders that are open now, including those to which access has been revoked. */
  all(): PrivateFolder[] {
    return [...this.#open.values()]
  }

  /** True if this machine has been granted a folder whose name it cannot read yet. */
  get awaitsKeys(): boolean {
    const { ledger, membership } = this.deps
    return ledger.state.folders
      .keys()
      .some((id) => !this.#open.has(id) && levelIn(ledger.state, id, membership.self) !== 'none')
  }

  /** Applies the latest changes of the ledger, then returns the open private folders. */
  async current(): Promise<PrivateFolder[]> {
    const { ledger, keys, openVault } = this.deps
    if (ledger.state.folders.size === 0) return this.all()

    await this.#turns.run(async () => {
      if (this.#isClosed) return

      for (const id of ledger.state.folders.keys()) {
        const openFolder = this.#open.get(id)
        const name = keys.nameOf(id)
        if (openFolder) {
          await openFolder.follow()
        } else if (name) {
          const { records, pins } = await openVault()
          this.#open.set(id, await PrivateFolder.open({ ...this.deps, records, pins }, { id, name }))
        }
      }
    })
    return this.all()
  }

  status(): string {
    return `has the keys of ${counted(this.#open.size, 'private folder')}`
  }

  async step(): Promise<StepResult> {
    const { ledger, membership, isForgotten } = this.deps
    // Record forgotten readers in the ledger, which alone decides who gets keys. In a cluster without roles, forgetting
    // a machine does not update the ledger.
    for (const { id: folder, access } of await this.current()) {
      if (access !== 'write' || isForgotten(membership.self)) continue

      for (const peer of readersIn(ledger.state, folder)) {
        await ledger.record(() => {
          const isLost = isForgotten(peer) && levelIn(ledger.state, folder, peer) !== 'none'
          return isLost ? { kind: 'access', folder, peer, level: 'lost' } : undefined
        })
      }
    }

    return { next: 'later', delayMs: privateLimits.sweepMs }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#scope.close()
  }

  #aliasSweeper(): Worker {
    const { store, clock } = this.deps
    const isUseless = (sealed: CID): boolean => {
      const plaintextCid = store.aliases.get(sealed)?.hidden
      return !store.readable.has(plaintextCid ?? sealed)
    }

    const step = chore({ firstMs: hourMs, everyMs: privateLimits.sweepMs }, async (signal) => {
      const found = await store.aliases.where(isUseless, { signal })
      // An alias is added just before its plaintext is stored, so wait and check again.
      if (found.length > 0) await sleep(clock, privateLimits.aliasGraceMs, signal)
      for (const batch of chunksOf(found, limits.tableBatchMax)) await store.aliases.remove(batch.filter(isUseless))
    })

    return {
      name: 'aliases of private blocks',
      status: () => 'forgets the encrypted CIDs of deleted plaintext blocks',
      step,
    }
  }
}

// Extends the rights workload with users who create, test, confirm and revoke recovery kits, and revoke the access of
// the machines that created the kits. Checks that a kit which has lost access cannot decrypt later writes. The ledger
// is the signed history of roles, readers and folder keys, and consists of statements.
import type { PeerId } from '../../../core/peer.ts'
import { parseKitKey } from '../../../folders/private/kit-key.ts'
import { seedOf } from '../../../folders/private/recovery-key.ts'
import { KeyRing } from '../../../network/rights/keys.ts'
import { getsKeys, kitIdOf } from '../../../network/rights/kits.ts'
import { Graph } from '../../../network/rights/resolve.ts'
import type { State } from '../../../network/rights/state.ts'
import type { Statement } from '../../../network/rights/statement.ts'
import type { Components } from '../../../peer/node/assemble.ts'
import { FolderMachines } from '../peer/machines.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import type { Workload } from '../peer/users.ts'
import { simulatedEnvelopes } from '../proofs.ts'
import { fork, pick } from '../random.ts'
import { privateFolder, type RightsWorkload } from '../rights/workload.ts'
import { Doors } from './doors.ts'

export const restoredInto = '/restored'

/** A printed kit. */
export interface Paper {
  id: string
  key: string
  identity: PeerId
  maker: Peer
}

const kitsMost = 3
/** A step takes the first possible action whose bound exceeds its random number, and otherwise edits the folder. */
const rollBelow = { create: 0.12, confirm: 0.25, revoke: 0.3, check: 0.38, revokeMaker: 0.55 }
const cutOffChecker = 'a kit that is cut off opens nothing newer'

/** Whether a ledger gives the private folder's new keys to a kit; undefined if it does not know the kit. */
export function isServed(state: State, { id }: Pick<Paper, 'id'>): boolean | undefined {
  const kit = kitIn(state, id)
  const [folder = ''] = state.folders.keys()
  return kit && getsKeys(state, kit, folder)
}

export class KitsWorkload implements Workload {
  readonly stage: Stage
  readonly rights: RightsWorkload
  /** The listeners through which a kit, which lacks the cluster secret, reaches the machines. */
  readonly doors: Doors
  /** The disks that restores write to. Only the new machines in fire.ts use them. */
  readonly machines: FolderMachines
  readonly papers: Paper[] = []
  /** Every state that the ledger of some machine has had. */
  readonly #states: { ids: ReadonlySet<string>; state: State }[] = []
  #kitsBegunCount = 0

  constructor(stage: Stage, rights: RightsWorkload) {
    this.stage = stage
    this.rights = rights
    this.doors = new Doors(stage.cluster)
    const folder = { name: 'restored', root: `${restoredInto}/${privateFolder.name}` }
    this.machines = new FolderMachines(fork(stage.random), { folder, roles: ['whole'] })
    stage.judged.add(cutOffChecker, 0)
  }

  async prepare(): Promise<void> {
    const { cluster, storage, random } = this.stage
    const users = cluster.peers.filter((peer) => !storage.has(peer))
    await this.#create(pick(random, users))
  }

  started(_peer: Peer, { ledger }: Components): void {
    const noteState = (): void => {
      const ids = new Set(ledger.all().map(({ id }) => id))
      this.#states.push({ ids, state: ledger.state })
    }
    noteState()
    ledger.onChange(noteState)
  }

  step(awake: readonly Peer[]): void {
    const { random, storage, users } = this.stage
    const candidates = awake.filter((peer) => !storage.has(peer))
    if (candidates.length === 0) return

    const peer = pick(random, candidates)
    const roll = random.unit()
    const makesKit = this.papers.length === 0 || (roll < rollBelow.create && this.#kitsBegunCount < kitsMost)
    if (makesKit) {
      void this.#create(peer)
      return
    }

    const { id, key, maker } = pick(random, this.papers)
    const call = (what: string, work: Parameters<typeof users.call>[2]): void => {
      void users.call(peer, `${what} the kit ${id}`, work)
    }

    if (roll < rollBelow.confirm) call('confirms', ({ kits }, options) => kits.confirm(id, options))
    else if (roll < rollBelow.revoke) call('revokes', ({ kits }, options) => kits.revoke(id, options))
    else if (roll < rollBelow.check) call('checks', ({ kits }, options) => kits.check(key, options))
    else if (roll < rollBelow.revokeMaker && maker !== peer && programOf(peer).levelOf() === 'write')
      call('revokes the maker of', ({ folders }, options) => folders.revoke(privateFolder.name, maker.peer, options))
    else this.rights.edit(peer)
  }

  /** Checks that a kit has no key for writes whose author's ledger already denied the kit access. */
  checkKeys(): void {
    const { disks, writes } = this.rights.witness
    const { judged } = this.stage
    const { statements } = disks

    for (const paper of this.papers) {
      const keyRing = new KeyRing(paper.identity, simulatedEnvelopes(paper.identity))
      keyRing.read(statements)

      for (const { name, author, block, known: knownIds } of writes) {
        if (!this.#isCutOffSince(knownIds, paper, statements)) continue

        for (const keyId of disks.get(block.cid)?.keyIds ?? []) {
          judged.check(
            cutOffChecker,
            !keyRing.byId(keyId),
            `the kit ${paper.id} decrypts ${name}, written by ${author.name}`,
          )
        }
      }
    }
  }

  /** True if a ledger of the statements in `knownIds` denies the kit access, and the kit has not regained it since. */
  #isCutOffSince(knownIds: ReadonlySet<string>, paper: Paper, statements: readonly Statement[]): boolean {
    const graph = new Graph()
    for (const statement of statements) {
      if (knownIds.has(statement.id)) graph.add(statement)
    }
    // A ledger that does not know the kit has not denied it access.
    const isDenied = isServed(graph.state, paper) === false
    if (!isDenied) return false

    // A kit that regains access rightly gets the keys of the whole history. That happens if it is admitted again, or if
    // its revocation is overruled.
    const unknownStatements = statements.filter(({ id }) => !knownIds.has(id))
    const mayBeReadmitted = unknownStatements.some((statement) => mayAdmit(statement, paper, graph.state))
    if (mayBeReadmitted) return false

    const wasServedLater = this.#states.some(({ ids, state }) => knownIds.isSubsetOf(ids) && isServed(state, paper))
    return !wasServedLater
  }

  #create(maker: Peer): Promise<boolean> {
    this.#kitsBegunCount++
    return this.stage.users.call(maker, 'makes a kit', async ({ kits }, options) => {
      const { id, key } = await kits.create(options)
      const { secret } = parseKitKey(key)
      const seed = seedOf({ secret })

      // The witness checks that no machine stores or sends the secret in any of these forms.
      for (const form of [secret, seed, key.slice(0, 40)]) {
        this.rights.witness.unkept.add(form, `the secret of the kit ${id}`)
      }
      this.papers.push({ id, key, maker, identity: this.doors.visitorOf(seed).identity })
    })
  }
}

/** True if the statement confirms the kit, or grants access or a role to a machine that made or confirmed it. */
function mayAdmit({ content }: Statement, { id }: Paper, state: State): boolean {
  if (content.kind === 'confirm') return kitIdOf(content.kit) === id

  const isGrant = content.kind === 'access' && ['write', 'read'].includes(content.level)
  const isPromotion = content.kind === 'role' && ['admin', 'member'].includes(content.standing)
  const { sponsors } = kitIn(state, id)!
  return (isGrant || isPromotion) && sponsors.includes(content.peer)
}

function kitIn({ kits }: State, id: string) {
  for (const [statement, kit] of kits) {
    if (kitIdOf(statement) === id) return kit
  }
  return undefined
}

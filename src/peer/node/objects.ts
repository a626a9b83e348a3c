// Wires the commits and indexes of folders that are used as buckets. Any member may be asked to stage commits for the
// others, which means that it keeps a temporary copy of their new content, whether or not it serves S3 itself.

import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { Scope } from '../../base/scope.ts'
import { runWorkers, type WorkerLoop } from '../../base/worker.ts'
import type { Store } from '../../content/store/open.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import { requireConclusive } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import type { AnswerCall, Calls } from '../../core/ports.ts'
import { registerPrefix } from '../../folders/commits/register.ts'
import { Staging, stageAnswers, stageRequests, stagingProtocol } from '../../folders/commits/staging.ts'
import { ObjectFolders } from '../../folders/objects/object-folders.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { isAuthorIn } from '../../network/rights/state.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import type { Config } from '../home/config.ts'
import type { Components } from './assemble.ts'

export interface ObjectsDeps extends Pick<ActivityDeps, 'activity'> {
  store: Store
  components: Components
  folders: AllFolders
  settings: () => Pick<Config, 'copies' | 'limit.upload' | 'limit.download' | 'lock.max'>
  diskFreeBytes: () => Promise<number>
  onReleased: () => void
  clock: Clock
  random: Random
  log: Log
}

export async function openObjects(
  deps: ObjectsDeps,
  scope: Scope,
): Promise<{ objects: ObjectFolders; calls: Calls; loops: WorkerLoop[] }> {
  const { store, folders, components, settings, onReleased, activity, clock, random, log } = deps
  const { records, ledger, circles, exchange, pins } = components

  const isAuthor = (id: string, peer: PeerId): boolean => !isPrivateId(id) || isAuthorIn(ledger.state, id, peer)
  const common = { records, isAuthor, passed: pins.passed, membership: circles.readable.membership, clock, log }

  // A machine that keeps the whole folder stores its content regardless of `capacity`, so only the disk limits it.
  const keepsWholeFolder = (id: string): boolean =>
    folders.all().some(({ ids, state }) => ids.includes(id) && state.roots.keeps === 'all')

  const staging = scope.use(
    new Staging({
      ...common,
      store,
      pending: store.room.pending,
      onReleased,
      fetcher: exchange,
      freeBytes: (id) => (keepsWholeFolder(id) ? deps.diskFreeBytes() : pins.freeBytes()),
      adopt: (...given) => objects.adopt(...given),
    }),
  )
  const calls = scope.use(
    await components.openCalls({ protocol: stagingProtocol, answer: answerStaging(deps, staging) }),
  )

  const objects: ObjectFolders = scope.use(
    new ObjectFolders({
      ...common,
      folders,
      random,
      staging,
      calls,
      table: store.table('objects'),
      roots: store.pins,
      copies: () => settings().copies,
      lockMaxMs: () => settings()['lock.max'],
      unlimited: new Set(),
      slowUntilMs: new Map(),
      isUploadLimited: () => settings()['limit.upload'] > 0,
      isDownloadLimited: () => settings()['limit.download'] > 0,
      holders: ({ options }) => circles[isPrivateId(options.id) ? 'vault' : 'readable'].membership,
    }),
  )

  return { objects, calls, loops: runWorkers(scope, { clock, log, activity }, [staging, ...objects.workers]) }
}

/** A request either pushes an edit to an open folder, or asks this machine to stage a commit. */
function answerStaging({ folders, settings }: ObjectsDeps, staging: Staging): AnswerCall {
  return async (bytes, from, options) => {
    const request = stageRequests.decode(bytes)
    const editedFolder = request.edit && folders.all().find(({ ids }) => ids.includes(request.id))

    const receipt = await editedFolder?.replication.pushes.receive(request, from, options)
    const noRoom = request.edit ? undefined : await staging.stage(request, from, options)

    return stageAnswers.encode({ receipt, noRoom, takesBlocks: !settings()['limit.download'] })
  }
}

/**
 * The record keys of the commit registers (the records that name a bucket's latest commit) of all folders, including
 * private folders that this machine cannot read.
 */
export async function registerKeys(
  { components, folders }: { components: Components; folders?: AllFolders | undefined },
  options: Abortable,
): Promise<string[]> {
  const plain = requireConclusive((await folders?.plain.known(options)) ?? [])
  const open = folders?.all() ?? []
  const knownIds = [...plain, ...open].flatMap(({ ids }) => ids)
  const allIds = new Set([...knownIds, ...components.ledger.state.folders.keys()])

  return Array.from(allIds, (id) => registerPrefix + id)
}

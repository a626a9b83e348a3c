// Checks this machine's network and role before each API operation, and lists the operations that pass. The other
// machines enforce the same rights themselves; this check gives the user a clear error. A storage machine holds only
// encrypted data for others, and refuses every operation that is not listed here.
import { listOperations, type Needs, type Operation } from '../../api/operation.ts'
import { operations } from '../../api/operations.ts'
import { CoreError } from '../../core/block.ts'
import { type Action, actions, may, permissions, requireRight } from '../../core/rights.ts'
import type { Home } from '../home/home.ts'
import { secretsIn } from '../node/join.ts'
import { hasRecords, requireMember } from '../node/membership.ts'
import type { Online } from '../node/online.ts'
import type { Reading } from './reading/reading.ts'

/** Operations allowed on a storage machine. If one is given a REF, as `status` can be, resolving it is refused. */
const storageOperations = new Set([
  'status',
  'doctor',
  'config',
  'stop',
  'stopCheck',
  'ui',
  'events',
  'gc',
  'verify',
  'wait',
  'setup',
  'peers',
  'connect',
  'members',
  'machines',
  'join',
  'joinPreview',
  'leave',
  'overview.space',
  'overview.settings',
  'overview.risk',
  'overview.setup',
  'overview.usable',
  'overview.activity',
  'alerts.test',
  'service.status',
  'service.install',
  'service.remove',
  'disks.add',
  'disks.list',
  'disks.remove',
  'folders.locks',
  // A machine may have had mounts before it became a storage machine.
  'mounts.list',
  'mounts.remove',
  'follows.list',
  'follows.remove',
])

/** Status displays ask for these lists, which are empty on a storage machine. */
const emptyOnStorage = new Set(['folders.list', 'folders.hidden', 'folders.status', 'links.list', 'publishList'])

/** Operations that need the rights of another one. */
const checkedAs: Record<string, string> = { friendPreview: 'invite', publishAll: 'publish' }

/** Operations whose component checks a right, because other entry points reach it too. */
const checkedByComponent: Record<string, Action> = {
  'folders.remove': 'removeFolder',
  'folders.merge': 'removeFolder',
  'folders.purge': 'purgeVersions',
  'folders.removeSnapshot': 'removeSnapshot',
  'ipns.create': 'useIpnsKeys',
  'ipns.import': 'useIpnsKeys',
  'ipns.export': 'useIpnsKeys',
  'ipns.remove': 'useIpnsKeys',
  'ipns.restore': 'useIpnsKeys',
  'deny.add': 'deny',
  'deny.remove': 'deny',
  'deny.import': 'deny',
}

/** Outside a cluster these give a more specific error themselves, or work for some arguments, as `forget` of a hub. */
const refuseThemselves = new Set(['invite', 'rotate', 'forget', 'provide', 'pinSet', 'pinRestore'])

interface GuardDeps {
  home: Home
  online: () => Online | undefined
}

type Method = (...args: never[]) => unknown

/** An operation before it is guarded. */
interface Original {
  name: string
  method: Method
  restrictedActions: readonly Action[]
}

/** Replaces the methods of a peer with ones that check this machine's role first. */
export function guardOperations(peer: { reading: Reading }, deps: GuardDeps): void {
  for (const { name: path, operation } of listOperations(operations)) {
    // For the path ['folders', 'list'], the owner is `peer.folders`.
    let owner: object = peer
    for (const key of path.slice(0, -1)) owner = Reflect.get(owner, key)
    guard(owner, path, operation, deps)
  }

  // Guard the resolving of REFs too, because the gateway and links read content without calling an API operation.
  guard(peer.reading, ['reading', 'resolve'], { gives: 'one' }, deps)
}

/** The routes of the operations that work on this machine, at least without their restricted options. */
export function usableOperations(online: Online): string[] {
  const usable = listOperations(operations).filter(
    ({ name, operation }) => isMet(operation.needs, online) && isAllowedByRole(name.join('.'), online),
  )
  return usable.map(({ operation }) => operation.path)
}

function isMet(needs: Needs | undefined, { components }: Online): boolean {
  if (needs === undefined) return true
  if (needs === 'records') return hasRecords(components)

  return !components.isAlone && components.members.standing === 'member'
}

function isAllowedByRole(name: string, online: Online): boolean {
  if (isStorageMachine(online) && !storageOperations.has(name)) return false

  const { ledger, members } = online.components
  if (members.standing !== 'member') return true

  const needed = restrictedActionsOf(name).filter((action) => permissions[action].option === undefined)
  if (checkedByComponent[name]) needed.push(checkedByComponent[name])
  return needed.every((action) => may(ledger, members.self, action))
}

/** Wraps one method of `owner`. `gives` says whether it returns one result or a stream. */
function guard(
  owner: object,
  path: readonly string[],
  { gives, needs: declaredNeeds }: Pick<Operation, 'gives' | 'needs'>,
  { home, online }: GuardDeps,
): void {
  const name = path.join('.')
  const needs = refuseThemselves.has(name) ? undefined : declaredNeeds
  const restrictedActions = restrictedActionsOf(name)
  const needsRights = restrictedActions.length > 0
  const isAlwaysAllowed = storageOperations.has(name) && !needsRights && !needs
  if (isAlwaysAllowed) return

  const key = path.at(-1)!
  const method = (Reflect.get(owner, key) as Method).bind(owner)
  const original: Original = { name, method, restrictedActions }

  Reflect.set(owner, key, (...args: never[]): unknown => {
    const running = online()
    const isMisplaced = running?.components.members.standing === 'none' && !isMet(needs, running)
    const passesStorageCheck = storageOperations.has(name) || (running && !isStorageMachine(running))
    const needsNoCheck = passesStorageCheck && !isMisplaced && !needsRights
    if (needsNoCheck) return method(...args)

    const answer = async () => {
      if (isMisplaced) requireMember(running.components)
      return await checkAndCall(original, args, { home, online, running })
    }
    return gives === 'one' ? answer() : streamOf(answer)
  })
}

/** `running` is the result of `online()` when the operation was called. */
async function checkAndCall(
  { name, method, restrictedActions }: Original,
  args: never[],
  { home, online, running }: GuardDeps & { running: Online | undefined },
): Promise<unknown> {
  const isStorage = running ? isStorageMachine(running) : await hasStorageKey(home)
  requireRights(online(), restrictedActions, args[0])

  if (!isStorage || isAllowedOnStorage(name, args)) return method(...args)
  if (emptyOnStorage.has(name)) return []
  throw storageRefusal()
}

/** The actions, each of which needs a right, that an operation can perform. */
function restrictedActionsOf(name: string): Action[] {
  const operation = checkedAs[name] ?? name
  return actions.filter((action) => permissions[action].operation === operation)
}

/** Throws ROLE_REFUSED. An action that is tied to an option needs its right only if that option is given. */
function requireRights(
  online: Online | undefined,
  restrictedActions: readonly Action[],
  options: Record<string, unknown> | undefined,
): void {
  if (online?.components.members.standing !== 'member') return

  const { ledger, members } = online.components
  for (const action of restrictedActions) {
    const { option } = permissions[action]
    if (option === undefined || options?.[option]) requireRight(ledger, members.self, action)
  }
}

function isAllowedOnStorage(name: string, args: readonly unknown[]): boolean {
  if (storageOperations.has(name)) return true
  if (name !== 'folders.restore') return false

  // Allow restoring locked data, or an admin could hide that data by making its holder a storage machine. The options
  // are the third argument of `folders.restore`.
  const options = args[2] as { locked?: unknown } | undefined
  return Boolean(options?.locked)
}

/** Throws ROLE_REFUSED on a storage machine. For entry points that `guardOperations` does not cover. */
export function refuseOnStorage(online: Online): void {
  if (isStorageMachine(online)) throw storageRefusal()
}

function storageRefusal(): CoreError {
  return new CoreError(
    'ROLE_REFUSED',
    'this is a storage machine: it keeps encrypted data for others, and has no content, pins, names, folders or links',
  )
}

async function* streamOf(answer: () => Promise<unknown>): AsyncGenerator<unknown> {
  yield* (await answer()) as AsyncIterable<unknown>
}

/** Whether this is a storage machine. It also works without a running peer. */
export async function isStorageHome({ home, online }: GuardDeps): Promise<boolean> {
  const running = online()
  return running ? isStorageMachine(running) : await hasStorageKey(home)
}

function isStorageMachine({ components: { ledger, members }, host }: Online): boolean {
  const role = ledger.hasRoles ? ledger.roleOf(members.self) : undefined
  return (role ?? host.secrets()?.current.kind) === 'storage'
}

async function hasStorageKey(home: Home): Promise<boolean> {
  // An unreadable key gives false, so that a damaged key does not block access to local content.
  return (await secretsIn(home).catch(() => undefined))?.current.kind === 'storage'
}

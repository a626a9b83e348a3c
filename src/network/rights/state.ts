// The state of the ledger (roles, readers of private folders, and kits) and how one statement changes it. Pure and
// immutable. resolve.ts decides in which order concurrent statements apply.
import type { PeerId } from '../../core/peer.ts'
import type { Role } from '../../core/rights.ts'
import { folderIdOf, type Level, type Standing, type Statement } from './statement.ts'

interface Machine {
  standing: Standing
  /** For an admin: a lower value means that it has been an admin for longer. */
  seniority: number
  /** When it stopped being an admin; 0 if it never was one. Meaningless while it is an admin. */
  adminUntilMs: number
  /** When it lost access to unencrypted content; 0 if it never had any. Meaningless while it has access. */
  memberUntilMs: number
}

interface Access {
  level: Exclude<Level, 'lost'>
  isLost: boolean
  seniority: number
}

export interface FolderAccess {
  readonly readers: ReadonlyMap<PeerId, Access>
  /** Maps the public half of each recovery key to the machine that made the key. */
  readonly recovery: ReadonlyMap<PeerId, PeerId>
}

export interface Kit {
  readonly key: PeerId
  /** Its maker, and then the machines that have confirmed it. */
  readonly sponsors: readonly PeerId[]
  readonly isRevoked: boolean
  readonly atMs: number
}

export interface State {
  /** Undefined until roles are first used. */
  readonly machines: ReadonlyMap<PeerId, Machine> | undefined
  readonly folders: ReadonlyMap<string, FolderAccess>
  /** The recovery kits, by the ID of the statement that made each. */
  readonly kits: ReadonlyMap<string, Kit>
}

export const emptyState: State = { machines: undefined, folders: new Map(), kits: new Map() }

/** Why a statement does not apply. */
export type Refusal =
  | 'no admin'
  | 'last admin'
  | 'forgotten'
  | 'no member'
  | 'no writer'
  | 'last writer'
  | 'outranked'
  | 'no kit'
  | 'no maker'

const standingRanks: Record<Standing, number> = { admin: 4, member: 3, storage: 2, left: 1, forgotten: 0 }
const levelRanks: Record<Level, number> = { write: 2, read: 1, none: 0, lost: 0 }

export function roleIn({ machines }: State, peer: PeerId): Role | undefined {
  const standing = machines ? machines.get(peer)?.standing : 'admin'
  return standing === 'left' || standing === 'forgotten' ? undefined : standing
}

const isMember = (state: State, peer: PeerId): boolean => ['admin', 'member'].includes(roleIn(state, peer) ?? '')

/** True for a present or former storage machine that has never had another role. */
export function wasOnlyStorage(state: State, peer: PeerId): boolean {
  return !isMember(state, peer) && state.machines?.get(peer)?.memberUntilMs === 0
}

/**
 * True for a machine that has left or was forgotten, and that was an admin until it lost access to unencrypted content.
 */
export function leftAsAdmin(state: State, peer: PeerId): boolean {
  const { adminUntilMs = 0, memberUntilMs } = state.machines?.get(peer) ?? {}
  return roleIn(state, peer) === undefined && adminUntilMs > 0 && adminUntilMs === memberUntilMs
}

/** What a machine may do with a private folder now. */
export function levelIn(state: State, folder: string, peer: PeerId): Access['level'] {
  const access = state.folders.get(folder)?.readers.get(peer)
  return access && !access.isLost && isMember(state, peer) ? access.level : 'none'
}

/**
 * Whether a machine's changes to a private folder are accepted. True for a writer, also after it was lost or has left,
 * since no other machine may have published its last changes.
 */
export function isAuthorIn(state: State, folder: string, peer: PeerId): boolean {
  return state.folders.get(folder)?.readers.get(peer)?.level === 'write' && roleIn(state, peer) !== 'storage'
}

export function readersIn(state: State, folder: string): PeerId[] {
  return [...(state.folders.get(folder)?.readers.keys() ?? [])].filter(
    (peer) => levelIn(state, folder, peer) !== 'none',
  )
}

/**
 * Returns a sort key if the statement takes a right away, and otherwise undefined. Such a statement is applied before
 * concurrent ones that take nothing away. The order is: `found`, demotions, access reduced by an admin, and access
 * reduced by anyone else. Within each class, the author with the longest standing comes first.
 */
export function priorityOf(state: State, { author, content }: Statement): number[] | undefined {
  const admin = roleIn(state, author) === 'admin' ? (state.machines?.get(author)?.seniority ?? 0) : undefined
  if (content.kind === 'found') return [0]
  if (content.kind === 'role') {
    const before = state.machines?.get(content.peer)?.standing
    const isLower = before !== undefined && standingRanks[content.standing] < standingRanks[before]
    return isLower ? [1, admin ?? Number.MAX_SAFE_INTEGER] : undefined
  }
  if (
    content.kind !== 'access' ||
    levelRanks[content.level] >= levelRanks[levelIn(state, content.folder, content.peer)]
  )
    return undefined
  return [admin === undefined ? 3 : 2, state.folders.get(content.folder)?.readers.get(author)?.seniority ?? 0]
}

/** The state after a statement, or why it is refused. `depth` is the length of its longest chain of ancestors. */
export function apply(state: State, statement: Statement, depth: number): State | Refusal {
  const { author, content } = statement
  if (content.kind === 'found') return found(state, statement, content, depth)
  if (content.kind === 'role') return assign(state, statement, content, depth)
  if (!isMember(state, author)) return 'no member'
  if (content.kind === 'kit')
    return withKit(state, statement.id, {
      key: content.key,
      sponsors: [author],
      isRevoked: false,
      atMs: statement.atMs,
    })
  if (content.kind === 'confirm' || content.kind === 'revoke') return changeKit(state, author, content)
  if (content.kind === 'share') {
    const readers = new Map([[author, { level: 'write', isLost: false, seniority: depth } as const]])
    return withFolder(state, folderIdOf(statement), { readers, recovery: new Map() })
  }
  const folder = state.folders.get(content.folder)
  const own = levelIn(state, content.folder, author)
  if (!folder || own === 'none' || (content.kind === 'access' && own !== 'write')) return 'no writer'
  if (content.kind === 'access') return grant(state, author, content, depth)
  if (content.kind === 'keys' || folder.recovery.has(content.key)) return state
  return withFolder(state, content.folder, { ...folder, recovery: new Map(folder.recovery).set(content.key, author) })
}

/** Seniority is the statement's depth times this, which leaves room to rank the founders within one statement. */
const places = 4_096

function found(
  state: State,
  { author, atMs }: Statement,
  { admins, former }: { admins: readonly PeerId[]; former: readonly PeerId[] },
  depth: number,
): State | Refusal {
  if (roleIn(state, author) !== 'admin' || admins[0] !== author) return 'no admin'
  const machines = new Map(state.machines)
  const add = (peer: PeerId, standing: Standing, seniority: number, untilMs: number): void => {
    if (!machines.has(peer)) machines.set(peer, { standing, seniority, adminUntilMs: untilMs, memberUntilMs: untilMs })
  }
  for (const [at, peer] of admins.entries()) add(peer, 'admin', depth * places + at, 0)
  for (const peer of former) add(peer, 'left', 0, atMs)
  return { ...state, machines }
}

function assign(
  state: State,
  { author, atMs }: Statement,
  { peer, standing }: { peer: PeerId; standing: Standing },
  depth: number,
): State | Refusal {
  const isLeaving = peer === author && standing === 'left' && roleIn(state, peer) !== undefined
  if (!state.machines || (roleIn(state, author) !== 'admin' && !isLeaving)) return 'no admin'
  const before = state.machines.get(peer)
  if (before?.standing === 'forgotten') return 'forgotten'
  const wasAdmin = before?.standing === 'admin'
  const machines = new Map(state.machines).set(peer, {
    standing,
    seniority: wasAdmin ? before.seniority : depth * places,
    adminUntilMs: wasAdmin ? atMs : (before?.adminUntilMs ?? 0),
    memberUntilMs: isMember(state, peer) ? atMs : (before?.memberUntilMs ?? 0),
  })
  return machines.values().some((one) => one.standing === 'admin') ? { ...state, machines } : 'last admin'
}

function grant(
  state: State,
  author: PeerId,
  { folder: id, peer, level }: { folder: string; peer: PeerId; level: Level },
  depth: number,
): State | Refusal {
  const folder = state.folders.get(id)!
  const before = folder.readers.get(peer)
  if (levelRanks[level] > 0 && !isMember(state, peer)) return 'no member'
  const isLower = levelRanks[level] < levelRanks[levelIn(state, id, peer)]
  if (isLower && roleIn(state, peer) === 'admin' && roleIn(state, author) !== 'admin') return 'outranked'
  const readers = new Map(folder.readers).set(peer, {
    level: level === 'lost' ? (before?.level ?? 'none') : level,
    isLost: level === 'lost',
    seniority: before?.level === 'write' ? before.seniority : depth,
  })
  const next = withFolder(state, id, { ...folder, readers })
  return readers.keys().some((reader) => levelIn(next, id, reader) === 'write') ? next : 'last writer'
}

function withFolder(state: State, id: string, folder: FolderAccess): State {
  return { ...state, folders: new Map(state.folders).set(id, folder) }
}

/** Confirms or revokes a kit. Any member may confirm, since the kit gains only the folders that this member reads. */
function changeKit(state: State, author: PeerId, { kind, kit: id }: { kind: string; kit: string }): State | Refusal {
  const kit = state.kits.get(id)
  if (!kit) return 'no kit'
  if (kind === 'confirm') return withKit(state, id, { ...kit, sponsors: [...new Set([...kit.sponsors, author])] })
  if (author !== kit.sponsors[0] && roleIn(state, author) !== 'admin') return 'no maker'
  return withKit(state, id, { ...kit, isRevoked: true })
}

function withKit(state: State, id: string, kit: Kit): State {
  return { ...state, kits: new Map(state.kits).set(id, kit) }
}

// The state of the ledger (roles, readers of private folders, and recovery kits) and how one signed statement changes
// it. Pure and immutable. resolve.ts decides in which order concurrent statements apply. A machine's "standing" is its
// role, or `left` or `forgotten`.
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
  // Until roles are first used, every machine is an admin.
  const standing = machines ? machines.get(peer)?.standing : 'admin'
  return standing === 'left' || standing === 'forgotten' ? undefined : standing
}

function isAdmin(state: State, peer: PeerId): boolean {
  return roleIn(state, peer) === 'admin'
}

function isMember(state: State, peer: PeerId): boolean {
  const role = roleIn(state, peer)
  return role === 'admin' || role === 'member'
}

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
  if (!access || access.isLost || !isMember(state, peer)) return 'none'
  return access.level
}

/**
 * Whether a machine's changes to a private folder are accepted. True for a writer, also after it was lost or has left,
 * since no other machine may have published its last changes.
 */
export function isAuthorIn(state: State, folder: string, peer: PeerId): boolean {
  const access = state.folders.get(folder)?.readers.get(peer)
  return access?.level === 'write' && roleIn(state, peer) !== 'storage'
}

export function readersIn(state: State, folder: string): PeerId[] {
  const listed = state.folders.get(folder)?.readers.keys() ?? []
  return [...listed].filter((peer) => levelIn(state, folder, peer) !== 'none')
}

/** The sort key of a statement that takes a right away. Lower values apply first. */
export interface Priority {
  rank: number
  /** That of the author. It decides between statements of the same rank. */
  seniority: number
}

const priorityRanks = { founding: 0, demotion: 1, accessReducedByAdmin: 2, accessReducedByOther: 3 }

/**
 * Returns a priority if the statement takes a right away, and otherwise undefined. Such a statement is applied before
 * concurrent ones that take nothing away.
 */
export function priorityOf(state: State, { author, content }: Statement): Priority | undefined {
  if (content.kind === 'found') return { rank: priorityRanks.founding, seniority: 0 }

  if (content.kind === 'role' && lowersStanding(state, content)) {
    const adminSeniority = state.machines?.get(author)?.seniority ?? 0
    const seniority = isAdmin(state, author) ? adminSeniority : Number.MAX_SAFE_INTEGER
    return { rank: priorityRanks.demotion, seniority }
  }

  if (content.kind === 'access' && lowersAccess(state, content)) {
    const rank = isAdmin(state, author) ? priorityRanks.accessReducedByAdmin : priorityRanks.accessReducedByOther
    const seniority = state.folders.get(content.folder)?.readers.get(author)?.seniority ?? 0
    return { rank, seniority }
  }

  return undefined
}

interface RoleChange {
  peer: PeerId
  standing: Standing
}

interface AccessChange {
  folder: string
  peer: PeerId
  level: Level
}

function lowersStanding(state: State, { peer, standing }: RoleChange): boolean {
  const before = state.machines?.get(peer)?.standing
  return before !== undefined && standingRanks[standing] < standingRanks[before]
}

function lowersAccess(state: State, { folder, peer, level }: AccessChange): boolean {
  return levelRanks[level] < levelRanks[levelIn(state, folder, peer)]
}

/** The state after a statement, or why it is refused. `depth` is the length of its longest chain of ancestors. */
export function apply(state: State, statement: Statement, depth: number): State | Refusal {
  const { id, author, atMs, content } = statement
  if (content.kind === 'found') return introduceRoles(state, statement, content, depth)
  if (content.kind === 'role') return assignRole(state, statement, content, depth)
  if (!isMember(state, author)) return 'no member'

  switch (content.kind) {
    case 'kit':
      return withKit(state, id, { key: content.key, sponsors: [author], isRevoked: false, atMs })
    case 'confirm':
    case 'revoke':
      return changeKit(state, author, content)
    case 'share':
      return createFolder(state, statement, depth)
    case 'access':
      return changeAccess(state, author, content, depth)
    case 'keys':
      return levelIn(state, content.folder, author) === 'none' ? 'no writer' : state
    case 'recovery':
      return addRecoveryKey(state, author, content)
  }
}

/** Seniority is the statement's depth times this, which leaves room to rank the founders within one statement. */
const senioritiesPerDepth = 4_096

function introduceRoles(
  state: State,
  { author, atMs }: Statement,
  { admins, former }: { admins: readonly PeerId[]; former: readonly PeerId[] },
  depth: number,
): State | Refusal {
  if (!isAdmin(state, author) || admins[0] !== author) return 'no admin'

  const machines = new Map(state.machines)
  for (const [place, peer] of admins.entries()) {
    if (machines.has(peer)) continue
    machines.set(peer, {
      standing: 'admin',
      seniority: depth * senioritiesPerDepth + place,
      adminUntilMs: 0,
      memberUntilMs: 0,
    })
  }
  for (const peer of former) {
    if (machines.has(peer)) continue
    machines.set(peer, { standing: 'left', seniority: 0, adminUntilMs: atMs, memberUntilMs: atMs })
  }
  return { ...state, machines }
}

function assignRole(
  state: State,
  { author, atMs }: Statement,
  { peer, standing }: RoleChange,
  depth: number,
): State | Refusal {
  const isLeaving = peer === author && standing === 'left' && roleIn(state, peer) !== undefined
  const isPermitted = isAdmin(state, author) || isLeaving
  if (!state.machines || !isPermitted) return 'no admin'

  const before = state.machines.get(peer)
  if (before?.standing === 'forgotten') return 'forgotten'

  const wasAdmin = before?.standing === 'admin'
  const machines = new Map(state.machines).set(peer, {
    standing,
    seniority: wasAdmin ? before.seniority : depth * senioritiesPerDepth,
    adminUntilMs: wasAdmin ? atMs : (before?.adminUntilMs ?? 0),
    memberUntilMs: isMember(state, peer) ? atMs : (before?.memberUntilMs ?? 0),
  })

  const hasAdmin = machines.values().some((machine) => machine.standing === 'admin')
  return hasAdmin ? { ...state, machines } : 'last admin'
}

function createFolder(state: State, statement: Statement, depth: number): State {
  const access: Access = { level: 'write', isLost: false, seniority: depth }
  const readers = new Map([[statement.author, access]])
  return withFolder(state, folderIdOf(statement), { readers, recovery: new Map() })
}

function changeAccess(state: State, author: PeerId, change: AccessChange, depth: number): State | Refusal {
  const { folder: id, peer, level } = change
  if (levelIn(state, id, author) !== 'write') return 'no writer'

  const givesAccess = levelRanks[level] > 0
  if (givesAccess && !isMember(state, peer)) return 'no member'

  const isOutranked = isAdmin(state, peer) && !isAdmin(state, author)
  if (isOutranked && lowersAccess(state, change)) return 'outranked'

  const folder = state.folders.get(id)!
  const before = folder.readers.get(peer)
  // A lost machine keeps its level, so that its earlier writes stay valid.
  const readers = new Map(folder.readers).set(peer, {
    level: level === 'lost' ? (before?.level ?? 'none') : level,
    isLost: level === 'lost',
    seniority: before?.level === 'write' ? before.seniority : depth,
  })
  const next = withFolder(state, id, { ...folder, readers })

  const hasWriter = readers.keys().some((reader) => levelIn(next, id, reader) === 'write')
  return hasWriter ? next : 'last writer'
}

function addRecoveryKey(
  state: State,
  author: PeerId,
  { folder: id, key }: { folder: string; key: PeerId },
): State | Refusal {
  if (levelIn(state, id, author) === 'none') return 'no writer'

  const folder = state.folders.get(id)!
  if (folder.recovery.has(key)) return state
  return withFolder(state, id, { ...folder, recovery: new Map(folder.recovery).set(key, author) })
}

function withFolder(state: State, id: string, folder: FolderAccess): State {
  return { ...state, folders: new Map(state.folders).set(id, folder) }
}

/** Confirms or revokes a kit. Any member may confirm, since the kit gains only the folders that this member reads. */
function changeKit(state: State, author: PeerId, { kind, kit: id }: { kind: string; kit: string }): State | Refusal {
  const kit = state.kits.get(id)
  if (!kit) return 'no kit'

  if (kind === 'confirm') {
    const sponsors = new Set([...kit.sponsors, author])
    return withKit(state, id, { ...kit, sponsors: [...sponsors] })
  }

  const isMaker = author === kit.sponsors[0]
  if (!isMaker && !isAdmin(state, author)) return 'no maker'
  return withKit(state, id, { ...kit, isRevoked: true })
}

function withKit(state: State, id: string, kit: Kit): State {
  return { ...state, kits: new Map(state.kits).set(id, kit) }
}

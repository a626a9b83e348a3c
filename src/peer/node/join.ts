// Computes the changes that joining or leaving a cluster makes to a home directory; the caller applies them. The only
// side effects here are redeeming a role invite, and creating this peer's identity if it has none.
// A plain invite contains the cluster's secret. A role invite is exchanged at its issuer for a secret and
// the ledger, the signed history of roles. In a change, a file set to null is deleted.

import { createHmac } from 'node:crypto'
import { equals } from 'uint8arrays/equals'
import * as commands from '../../advice/commands.ts'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { advise } from '../../base/suggestions.ts'
import { nodesIn, underSetting } from '../../core/rendezvous.ts'
import type { Role } from '../../core/rights.ts'
import { isAddress } from '../../network/p2p/addresses.ts'
import { NetError } from '../../network/p2p/errors.ts'
import { identityFromSeed, peerIdOf } from '../../network/p2p/identity.ts'
import { clusterCharacters, decodeInvite, type Invite, type RoleInvite } from '../../network/p2p/secrets/invite.ts'
import { decodeSecrets, encodeSecrets, type Secrets, secretsOf } from '../../network/p2p/secrets/secrets.ts'
import { ledgerRows } from '../../network/rights/ledger.ts'
import { Graph } from '../../network/rights/resolve.ts'
import { roleIn } from '../../network/rights/state.ts'
import { decodeStatement } from '../../network/rights/statement.ts'
import { publicBootstrap } from '../home/bootstrap.ts'
import type { Change } from '../home/change.ts'
import { mergeConfig, parseSetting, readSettings, settingsText } from '../home/config.ts'
import { NodeError } from '../home/errors.ts'
import { type Home, secretText } from '../home/home.ts'
import { clusterTables } from '../home/tables.ts'
import { type OwnLedger, requireNoPrivateFolders, requireNoReadableContent } from './access/own-content.ts'
import { issuerOf, type Redeemed, redeem, refused } from './access/redeem.ts'
import { arrivalDue, requireNoIpnsKeys } from './arriving.ts'
import { ownRulesDue } from './deny/own-rules.ts'
import { departed, notDeparted } from './departure.ts'
import { expectedByInvite, expectedRow } from './expected-members.ts'
import { withFormerRights } from './former-rights.ts'
import { isRenewal } from './membership.ts'
import { knowsOthers, withFormerMembers } from './open-network.ts'
import { identityOf, type JoinDeps, knowsAny, ownLedger, type Running, sharesStatement } from './own-cluster.ts'

interface Joining {
  bootstrap: string[]
  change: Change
  /** The invite is from the cluster that this machine is already in. */
  isSame: boolean
  zone: string | undefined
  /** The value of the `rendezvous` setting, if this machine adopts it from the invite. */
  rendezvous?: string | undefined
  /** The existing role that this machine keeps, if the invite names a different role. */
  keptRole?: Role | undefined
  /** The invite has the cluster's secret, so no issuer has accepted it. */
  isBySecret?: boolean
}

/**
 * `rejoinRow` in this table means that this peer still has to ask a member whether it was forgotten. A join without a
 * running peer writes the row if the invite contains the secret and other members are known.
 */
export const rejoinTable = 'rejoin'
export const rejoinRow = 'due'
/** The byte 1 in base64. Only the row's presence matters. */
const rejoinValue = 'AQ=='

const isRoleInvite = (invite: Invite | RoleInvite): invite is RoleInvite => 'token' in invite

/** `chosen`: a value of the `rendezvous` setting that overrides config.json. */
type JoinOptions = Abortable & { chosen?: string | undefined }

/**
 * Returns the change that stores an invite's key and addresses in the home directory. The members of a previous cluster
 * are dropped; a peer that was alone keeps its records. A forgotten identity can never return, so its machine gets a
 * new one. `online` is the running peer. Throws INVITE_INVALID, HOME_INVALID, IN_CLUSTER, and for a role invite
 * INVITE_REFUSED and JOIN_UNREACHED.
 */
export async function planJoin(
  deps: JoinDeps,
  line: string,
  online: Running,
  { chosen, ...options }: JoinOptions = {},
): Promise<Joining> {
  const { invite, rendezvous, isDeclined } = await readInvite(deps.home, line, chosen)
  // Validate the zone before a role invite is used up.
  if (invite.zone !== undefined) parseSetting('zone', invite.zone, 'the invite')

  const planning = isRoleInvite(invite)
    ? withRoleInvite(deps, invite, online, options)
    : withSecret(deps, invite, online, options)
  const plan = await planning.catch((error: Error) => {
    if (!isDeclined || codeOf(error) !== 'JOIN_UNREACHED') throw error

    const hint = advise`the invite also names a rendezvous, which is off here: see '${commands.configRendezvous()}'`
    throw new NodeError('JOIN_UNREACHED', advise`${error.message}; ${hint}`, { retryable: true, cause: error })
  })

  const { bootstrap, zone, change } = plan
  const settings = await readSettings(deps.home)
  const adopted = { ...(zone && { zone }), ...(rendezvous && { rendezvous }) }
  change.files['config.json'] = settingsText({ ...settings, ...adopted, network: 'private', bootstrap })

  await online?.components.members.saved()
  return { ...plan, change: withFormerMembers(deps.store, change), rendezvous }
}

/**
 * Decodes an invite, keeping only the addresses that this machine may use. The invite's `rendezvous` is adopted only if
 * the user has never set one. `isDeclined`: it names one, but the setting is `off`. Throws INVITE_INVALID.
 */
export async function readInvite(
  home: Home,
  line: string,
  chosen: string | undefined,
): Promise<{ invite: Invite | RoleInvite; rendezvous: string | undefined; isDeclined: boolean }> {
  const invite = decodeInvite(line.trim())
  const setting = chosen ?? (await readSettings(home)).rendezvous

  // Ignore addresses that do not parse: a newer potluck may add other kinds.
  const further = invite.further?.filter(isAddress) ?? []
  const offeredRendezvous = nodesIn([...invite.addresses, ...further])

  // The setting `off` drops the rendezvous addresses, and any other value replaces the nodes that they name.
  const addresses = underSetting(invite.addresses, setting)

  if (addresses.length === 0 && offeredRendezvous && isRoleInvite(invite))
    throw new NetError(
      'INVITE_INVALID',
      advise`this invite needs the rendezvous, which is off here: see '${commands.configRendezvous()}'`,
    )

  return {
    invite: { ...invite, addresses, further: underSetting(further, setting) },
    rendezvous: setting === undefined ? offeredRendezvous : undefined,
    isDeclined: setting === 'off' && offeredRendezvous !== undefined,
  }
}

/** Which cluster an invite is from. `outdated`: this machine's cluster, but its secret has been replaced since. */
export async function originOf(
  deps: JoinDeps,
  invite: Invite | RoleInvite,
  online: Running,
): Promise<'own' | 'outdated' | 'other'> {
  const clusterId = isRoleInvite(invite) ? invite.cluster : undefined
  const own = clusterId ? await ownLedger(deps, online) : undefined
  const isInOwnLedger = own?.ledger.all().some(({ id }) => id.slice(0, clusterCharacters) === clusterId)
  if (isInOwnLedger) return 'own'

  const addresses = [...invite.addresses, ...(invite.further ?? [])]
  if (!knowsAny(deps, addresses)) return 'other'
  if (!('key' in invite)) return 'own'

  // Only a plain invite contains a secret, whose generation shows whether it has been replaced.
  const ownGeneration = (await secretsIn(deps.home))?.generation ?? 0
  return invite.generation < ownGeneration ? 'outdated' : 'own'
}

async function withSecret(deps: JoinDeps, invite: Invite, online: Running, options: Abortable): Promise<Joining> {
  const { key, generation, addresses } = invite
  const components = online?.components
  const own = await ownLedger(deps, online)

  // A running peer looks for the inviter among its members. Otherwise the stored members are searched.
  const isFromKnownMember = (): boolean => {
    if (components) return isRenewal(components, addresses)
    return own !== undefined && knowsAny(deps, addresses)
  }
  const isSame = (await hasSecret(deps.home, key.bytes)) || isFromKnownMember()
  if (!isSame) await requireNothingLeftBehind(deps, { own, online }, options)

  const plan = await changeTo(deps.home, { secrets: secretsOf(key, generation), statements: [] }, invite, isSame)
  if (components?.members.standing === 'forgotten') plan.change.files['identity.key'] = null

  const mayBeForgotten = !online && key.kind === 'member' && knowsOthers(deps.store)
  if (mayBeForgotten) plan.change.tables[rejoinTable] = [[rejoinRow, rejoinValue]]

  // Save the old ledger and keys that locked folders still need.
  return { ...plan, isBySecret: key.kind === 'member', change: await withFormerRights(deps, plan.change) }
}

/** What a join would do to this machine. */
interface Effects {
  /** The machine stays in its cluster. */
  isSame: boolean
  becomesStorage: boolean
}

type LossCheck = (effects: Effects) => Promise<void>

/**
 * Plans a join with a role invite. A join must not lose local content, but its effects are certain only once the issuer
 * has answered. So they are checked as far as they can be guessed before the role invite is used up, and again
 * afterwards.
 */
async function withRoleInvite(
  deps: JoinDeps,
  roleInvite: RoleInvite,
  online: Running,
  options: Abortable,
): Promise<Joining> {
  const issuer = issuerOf(roleInvite)
  const currentIdentity = await identityOf(deps.home)
  const self = peerIdOf(currentIdentity)
  if (issuer === self) throw ownInviteError()

  const own = await ownLedger(deps, online)
  const ledger = own?.ledger
  const components = online?.components
  const requireNoLoss = await lossCheckOf(deps, { own, online }, options)

  // Guess the effects from the role invite. A machine keeps its role if it stays in its cluster under the same
  // identity.
  // Without a ledger, the cluster has no roles yet, and the machine does not need one.
  const seemsSame = components ? isRenewal(components, roleInvite.addresses) : knowsAny(deps, roleInvite.addresses)
  const isForgotten = components?.members.standing === 'forgotten' || ledger?.standingOf(self) === 'forgotten'
  const isAdmitted = ledger === undefined || ledger.roleOf(self) !== undefined
  const keepsRole = seemsSame && !isForgotten && isAdmitted
  await requireNoLoss({ isSame: seemsSame, becomesStorage: roleInvite.role === 'storage' && !keepsRole })

  const attempt = { currentIdentity, isForgotten, seemsSame, requireNoLoss }
  const { identity, redeemed } = await redeemAsSelfOrSuccessor(deps, roleInvite, attempt, options)

  // Check again with the issuer's answer. Two ledgers belong to the same cluster if they share a statement.
  const isSame = ledger ? sharesStatement(ledger, redeemed.statements) : seemsSame
  const wasAdmitted = isSame && ledger?.roleOf(self) !== undefined
  await requireNoLoss({ isSame, becomesStorage: redeemed.secrets.current.kind === 'storage' && !wasAdmitted })

  const plan = await changeTo(deps.home, redeemed, roleInvite, isSame)
  if (identity !== currentIdentity) plan.change.files['identity.key'] = secretText(identity)

  // A machine that stays in its cluster may have kept a role other than the role invite's.
  const role = isSame ? roleInStatements(redeemed.statements, identity) : undefined
  const keptRole = role === roleInvite.role ? undefined : role
  return { ...plan, keptRole, change: await withFormerRights(deps, plan.change, identity) }
}

function ownInviteError(): NetError {
  return new NetError(
    'INVITE_INVALID',
    advise`this machine issued the invite; run '${commands.join()}' on the other machine`,
  )
}

interface PresentCluster {
  own: OwnLedger | undefined
  online: Running
}

/** Throws if this machine has something that it cannot take into another cluster. */
async function requireNothingLeftBehind(
  deps: JoinDeps,
  { own, online }: PresentCluster,
  options: Abortable,
): Promise<void> {
  await requireNoPrivateFolders(own, options)

  // The cluster that has forgotten this machine still has the keys.
  if (online?.components.members.standing !== 'forgotten') requireNoIpnsKeys(deps.store)
}

/** Returns a check that throws if a join with the given effects would lose content of this machine. */
async function lossCheckOf(deps: JoinDeps, present: PresentCluster, options: Abortable): Promise<LossCheck> {
  const { home, store } = deps
  const isStorage = (await secretsIn(home))?.current.kind === 'storage'

  return async ({ isSame, becomesStorage }) => {
    if (!isSame) await requireNothingLeftBehind(deps, present, options)
    if (becomesStorage && !isStorage) requireNoReadableContent(store)
  }
}

/** Redeems a role invite. If this machine is known to be forgotten, or the issuer says so, it uses a new identity. */
async function redeemAsSelfOrSuccessor(
  deps: JoinDeps,
  roleInvite: RoleInvite,
  attempt: { currentIdentity: Uint8Array; isForgotten: boolean; seemsSame: boolean; requireNoLoss: LossCheck },
  options: Abortable,
): Promise<{ identity: Uint8Array; redeemed: Redeemed }> {
  const { currentIdentity, isForgotten, seemsSame, requireNoLoss } = attempt

  if (!isForgotten) {
    const redeemed = await redeem(deps, roleInvite, { ...options, identity: currentIdentity })
    if (redeemed) return { identity: currentIdentity, redeemed }
  }

  // A new identity has no role to keep, so it gets the role invite's.
  await requireNoLoss({ isSame: seemsSame, becomesStorage: roleInvite.role === 'storage' })

  const successor = successorOf(currentIdentity, roleInvite)
  const former = peerIdOf(currentIdentity)
  const redeemed = await redeem(deps, roleInvite, { ...options, identity: successor, former })
  if (!redeemed) throw refused('forgotten')

  return { identity: successor, redeemed }
}

/** The new identity is derived, not random, so that a retry after a crash can still use a single-use role invite. */
function successorOf(identity: Uint8Array, { token }: RoleInvite): Uint8Array {
  const seed = createHmac('sha256', identity).update('potluck successor 1').update(token).digest()
  return identityFromSeed(seed)
}

function roleInStatements(statements: readonly Uint8Array[], identity: Uint8Array): Role | undefined {
  const graph = new Graph()
  for (const bytes of statements) graph.add(decodeStatement(bytes))

  return roleIn(graph.state, peerIdOf(identity))
}

/** Builds a join's change. A machine that stays in its cluster keeps its ledger, and syncs it when it connects. */
async function changeTo(
  home: Home,
  { secrets, statements }: Redeemed,
  { addresses, further = [], zone }: Invite | RoleInvite,
  isSame: boolean,
): Promise<Joining> {
  const settings = await readSettings(home)

  // Drop the addresses of a previous cluster, whose peers would refuse this one from now on.
  const keptAddresses = isSame ? mergeConfig({}, settings).bootstrap.filter((entry) => entry !== publicBootstrap) : []
  const bootstrap = [...new Set([...keptAddresses, ...addresses, ...further])]

  const files: Change['files'] = {}
  const isSecretStored = await hasSecret(home, secrets.current.bytes)
  if (!isSecretStored) files['cluster.key'] = secretText(encodeSecrets(secrets))

  const rows = [...ledgerRows(statements), expectedRow(expectedByInvite)]
  const members = rows.map(([row, bytes]): [string, string] => [row, Buffer.from(bytes).toString('base64')])
  // In a new cluster, start with its ledger, have `prepareArrival` run, and clear the mark of an earlier leave.
  const newClusterTables = isSame ? {} : { members, ...arrivalDue, ...notDeparted }
  const tables = { [rejoinTable]: [], ...newClusterTables }

  return { bootstrap, isSame, zone, change: { files, tables } }
}

/** Returns the change that deletes the cluster's secret and tables. The next start creates a cluster of one. */
export async function planLeave(home: Home): Promise<Change> {
  const { bootstrap: _, 'cluster.expect': _expected, ...settings } = await readSettings(home)
  const cleared = Object.fromEntries([...Object.values(clusterTables), rejoinTable].map((name) => [name, []]))

  return {
    files: { 'config.json': settingsText(settings), 'cluster.key': null },
    tables: { ...cleared, ...departed, ...ownRulesDue },
  }
}

/** Reads `cluster.key`. Undefined if it is missing or does not decode, so that a new invite can replace it. */
export async function secretsIn(home: Home): Promise<Secrets | undefined> {
  const kept = await home.readSecret('cluster.key')
  try {
    return kept && decodeSecrets(kept)
  } catch {
    return undefined
  }
}

async function hasSecret(home: Home, key: Uint8Array): Promise<boolean> {
  const held = await secretsIn(home)
  return held !== undefined && equals(held.current.bytes, key)
}

// Computes the changes that joining or leaving a cluster makes to a home directory; the caller applies them. The only
// side effects here are redeeming a ticket, and creating this peer's identity if it has none.

import { createHmac } from 'node:crypto'
import { equals } from 'uint8arrays/equals'
import * as commands from '../../advice/commands.ts'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import type { Random } from '../../base/random.ts'
import type { Store } from '../../content/store/open.ts'
import { nodesIn, underSetting } from '../../core/rendezvous.ts'
import type { Role } from '../../core/rights.ts'
import { isAddress } from '../../network/p2p/addresses.ts'
import { NetError } from '../../network/p2p/errors.ts'
import { identityFromSeed, newIdentity, peerIdOf } from '../../network/p2p/identity.ts'
import { clusterCharacters, decodeInvite, type Invite, type Ticket } from '../../network/p2p/secrets/invite.ts'
import { decodeSecrets, encodeSecrets, type Secrets, secretsOf } from '../../network/p2p/secrets/secrets.ts'
import { Ed25519Signer } from '../../network/p2p/signer.ts'
import { Ledger, ledgerRows } from '../../network/rights/ledger.ts'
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
import { issuerOf, type RedeemDeps, type Redeemed, redeem, refused } from './access/redeem.ts'
import { arrivalDue } from './arriving.ts'
import { departed, notDeparted } from './departure.ts'
import { expectedByInvite, expectedRow } from './expected-members.ts'
import { withFormerRights } from './former-rights.ts'
import { isRenewal } from './membership.ts'
import type { Online } from './online.ts'
import { knowsOthers, withFormerMembers } from './open-network.ts'

interface JoinDeps extends RedeemDeps {
  home: Home
  random: Random
  store: Pick<Store, 'table' | 'pins'>
}

type Running = Pick<Online, 'components' | 'folders'> | undefined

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
}

/**
 * `rejoinRow` in this table means that this peer still has to ask a member whether it was forgotten. A join without a
 * running peer writes the row if the invite contains the secret and other members are known.
 */
export const rejoinTable = 'rejoin'
export const rejoinRow = 'due'

/** `chosen`: a value of the `rendezvous` setting that overrides config.json. */
type JoinOptions = Abortable & { chosen?: string | undefined }

/**
 * Returns the change that stores an invite's key and addresses in the home directory. The members of a previous cluster
 * are dropped; a peer that was alone keeps its records. A forgotten identity can never return, so its machine gets a
 * new one. `online` is the running peer. Throws INVITE_INVALID, HOME_INVALID, IN_CLUSTER, and for a ticket
 * INVITE_REFUSED and JOIN_UNREACHED.
 */
export async function planJoin(
  deps: JoinDeps,
  line: string,
  online: Running,
  { chosen, ...options }: JoinOptions = {},
): Promise<Joining> {
  const { invite, rendezvous, isDeclined } = await readInvite(deps.home, line, chosen)
  // Validate the zone before a ticket is used up.
  if (invite.zone !== undefined) parseSetting('zone', invite.zone, 'the invite')
  const joined = await ('token' in invite
    ? withTicket(deps, invite, online, options)
    : withSecret(deps, invite, online, options)
  ).catch((error: Error) => {
    if (!isDeclined || codeOf(error) !== 'JOIN_UNREACHED') throw error
    const hint = `the invite also names a rendezvous, which is off here: see '${commands.configRendezvous()}'`
    throw new NodeError('JOIN_UNREACHED', `${error.message}; ${hint}`, { retryable: true })
  })
  const { bootstrap, zone, change } = joined
  const taken = { ...(zone && { zone }), ...(rendezvous && { rendezvous }) }
  change.files['config.json'] = settingsText({
    ...(await readSettings(deps.home)),
    ...taken,
    network: 'private',
    bootstrap,
  })
  await online?.components.members.saved()
  return { ...joined, change: withFormerMembers(deps.store, change), rendezvous }
}

/**
 * Decodes an invite, keeping only the addresses that this machine may use. The invite's `rendezvous` is adopted only if
 * the user has never set one. Throws INVITE_INVALID.
 */
export async function readInvite(
  home: Home,
  line: string,
  chosen: string | undefined,
): Promise<{ invite: Invite | Ticket; rendezvous: string | undefined; isDeclined: boolean }> {
  const invite = decodeInvite(line.trim())
  const setting = chosen ?? (await readSettings(home)).rendezvous
  // Ignore addresses that do not parse: a newer potluck may add other kinds.
  const further = invite.further?.filter(isAddress) ?? []
  const offered = nodesIn([...invite.addresses, ...further])
  const addresses = underSetting(invite.addresses, setting)
  if (addresses.length === 0 && offered && 'token' in invite)
    throw new NetError(
      'INVITE_INVALID',
      `this invite needs the rendezvous, which is off here: see '${commands.configRendezvous()}'`,
    )
  return {
    invite: { ...invite, addresses, further: underSetting(further, setting) },
    rendezvous: setting === undefined ? offered : undefined,
    isDeclined: setting === 'off' && offered !== undefined,
  }
}

/** Which cluster an invite is from. `outdated`: this machine's cluster, but its secret has been replaced since. */
export async function originOf(
  deps: JoinDeps,
  invite: Invite | Ticket,
  online: Running,
): Promise<'own' | 'outdated' | 'other'> {
  const cluster = 'token' in invite && invite.cluster
  const own = cluster ? await ownLedger(deps, online) : undefined
  if (own?.ledger.all().some(({ id }) => id.slice(0, clusterCharacters) === cluster)) return 'own'
  if (!knowsAny(deps, [...invite.addresses, ...(invite.further ?? [])])) return 'other'
  return 'key' in invite && invite.generation < ((await secretsIn(deps.home))?.generation ?? 0) ? 'outdated' : 'own'
}

async function withSecret(deps: JoinDeps, invite: Invite, online: Running, options: Abortable): Promise<Joining> {
  const { key, generation, addresses } = invite
  const components = online?.components
  const own = await ownLedger(deps, online)
  const isSame =
    (await holds(deps.home, key.bytes)) ||
    (components ? isRenewal(components, addresses) : own !== undefined && knowsAny(deps, addresses))
  if (!isSame) await requireNoPrivateFolders(own, options)
  const joined = await changeTo(deps.home, { secrets: secretsOf(key, generation), statements: [] }, invite, isSame)
  if (components?.members.standing === 'forgotten') joined.change.files['identity.key'] = null
  if (!online && key.kind === 'member' && knowsOthers(deps.store))
    joined.change.tables[rejoinTable] = [[rejoinRow, 'AQ==']]
  return { ...joined, change: await withFormerRights(deps, joined.change) }
}

async function withTicket(deps: JoinDeps, ticket: Ticket, online: Running, options: Abortable): Promise<Joining> {
  const { home, store } = deps
  const issuer = issuerOf(ticket)
  const { addresses } = ticket
  const present = await identityOf(home)
  const self = peerIdOf(present)
  if (issuer === self)
    throw new NetError(
      'INVITE_INVALID',
      `this machine issued the invite; run '${commands.join()}' on the other machine`,
    )
  const own = await ownLedger(deps, online)
  const ledger = own?.ledger
  const components = online?.components
  const isStorage = (await secretsIn(home))?.current.kind === 'storage'
  const check = async (isSame: boolean, becomesStorage: boolean): Promise<void> => {
    if (!isSame) await requireNoPrivateFolders(own, options)
    if (becomesStorage && !isStorage) requireNoReadableContent(store)
  }
  // Check before the ticket is used up, and again once the issuer has sent its ledger.
  const seemsSame = components ? isRenewal(components, addresses) : knowsAny(deps, addresses)
  const isForgotten = components?.members.standing === 'forgotten' || ledger?.standingOf(self) === 'forgotten'
  const keepsRole = seemsSame && !isForgotten && (!ledger || ledger.roleOf(self) !== undefined)
  await check(seemsSame, ticket.role === 'storage' && !keepsRole)
  let identity = present
  let redeemed = isForgotten ? undefined : await redeem(deps, ticket, { ...options, identity })
  if (!redeemed) {
    await check(seemsSame, ticket.role === 'storage')
    // The new identity is derived, not random, so that a retry after a crash can still use a single-use ticket.
    identity = identityFromSeed(
      createHmac('sha256', present).update('potluck successor 1').update(ticket.token).digest(),
    )
    redeemed = await redeem(deps, ticket, { ...options, identity })
  }
  if (!redeemed) throw refused('forgotten')
  const isSame = ledger ? sharesStatement(ledger, redeemed.statements) : seemsSame
  await check(isSame, redeemed.secrets.current.kind === 'storage' && !(isSame && ledger?.roleOf(self)))
  const joined = await changeTo(home, redeemed, ticket, isSame)
  if (identity !== present) joined.change.files['identity.key'] = secretText(identity)
  const graph = new Graph()
  for (const bytes of isSame ? redeemed.statements : []) graph.add(decodeStatement(bytes))
  const role = isSame ? roleIn(graph.state, peerIdOf(identity)) : undefined
  const keptRole = role === ticket.role ? undefined : role
  return { ...joined, keptRole, change: await withFormerRights(deps, joined.change, identity) }
}

/** Builds a join's change. A machine that stays in its cluster keeps its ledger, and syncs it when it connects. */
async function changeTo(
  home: Home,
  { secrets, statements }: Redeemed,
  { addresses, further = [], zone }: Invite | Ticket,
  isSame: boolean,
): Promise<Joining> {
  const settings = await readSettings(home)
  // Drop the addresses of a previous cluster, whose peers would refuse this one from now on.
  const known = isSame ? mergeConfig({}, settings).bootstrap.filter((entry) => entry !== publicBootstrap) : []
  const bootstrap = [...new Set([...known, ...addresses, ...further])]
  const files: Change['files'] = {}
  if (!(await holds(home, secrets.current.bytes))) files['cluster.key'] = secretText(encodeSecrets(secrets))
  const rows = [...ledgerRows(statements), expectedRow(expectedByInvite)]
  const members = rows.map(([row, bytes]): [string, string] => [row, Buffer.from(bytes).toString('base64')])
  return {
    bootstrap,
    isSame,
    zone,
    change: { files, tables: { [rejoinTable]: [], ...(!isSame && { members, ...arrivalDue, ...notDeparted }) } },
  }
}

/** Returns the change that deletes the cluster's secret and tables. The next start creates a cluster of one. */
export async function planLeave(home: Home): Promise<Change> {
  const { bootstrap: _, 'cluster.expect': _expected, ...settings } = await readSettings(home)
  const cleared = Object.fromEntries([...Object.values(clusterTables), rejoinTable].map((name) => [name, []]))

  return {
    files: { 'config.json': settingsText(settings), 'cluster.key': null },
    tables: { ...cleared, ...departed },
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

async function holds(home: Home, key: Uint8Array): Promise<boolean> {
  const held = await secretsIn(home)
  return held !== undefined && equals(held.current.bytes, key)
}

async function identityOf(home: Home): Promise<Uint8Array> {
  const present = await home.readSecret('identity.key')
  if (present) return present
  const made = newIdentity()
  await home.writeSecret('identity.key', made)
  return made
}

/** This machine's ledger; undefined if it is empty. */
async function ownLedger(deps: JoinDeps, online: Running): Promise<OwnLedger | undefined> {
  if (online) {
    const { ledger, members } = online.components
    return ledger.isEmpty ? undefined : { ledger, self: members.self, folders: online.folders }
  }
  const table = deps.store.table(clusterTables.members)
  if (!ledgerRows([new Uint8Array(0)]).some(([firstRow]) => table.get(firstRow))) return undefined
  const signer = new Ed25519Signer(await identityOf(deps.home))
  return { ledger: new Ledger({ ...deps, table, signer }), self: signer.self, folders: undefined }
}

/** Whether one of these addresses belongs to a stored member. It works without a running peer. */
function knowsAny({ store }: JoinDeps, addresses: readonly string[]): boolean {
  const table = store.table(clusterTables.members)
  return addresses.some((address) => table.get(`entry/${address.split('/p2p/').at(-1)?.slice(0, 100)}`) !== undefined)
}

function sharesStatement(ledger: Ledger, statements: readonly Uint8Array[]): boolean {
  const known = new Set(ledger.all().map(({ id }) => id))
  return statements.some((bytes) => known.has(decodeStatement(bytes).id))
}

// What joining a cluster, and leaving it, changes in a home. Nothing is changed here.
import { equals } from 'uint8arrays/equals'
import type { Change } from '../home/change.ts'
import { mergeConfig, readSettings, settingsText } from '../home/config.ts'
import { type Home, secretText } from '../home/home.ts'
import { clusterTables } from '../home/tables.ts'
import { decodeInvite } from '../net/secrets/invite.ts'
import { decodeSecrets, encodeSecrets, secretsOf } from '../net/secrets/secrets.ts'
import type { Components } from './assemble.ts'
import { isRenewal } from './membership.ts'

/**
 * The secret and the addresses of an invite line become part of the home. Who belonged to another cluster is nothing to this
 * one; records of a peer that was alone come along. A peer that was forgotten is so for ever: its machine comes back as a new
 * one. `components` are those of the running peer. Throws INVITE_INVALID, HOME_INVALID, IN_CLUSTER.
 */
export async function joining(
  home: Home,
  line: string,
  components: Components | undefined,
): Promise<{ bootstrap: string[]; change: Change }> {
  const { key, generation, addresses } = decodeInvite(line.trim())
  const settings = await readSettings(home)
  const old = await home.readSecret('cluster.key')
  const isHeld = old !== undefined && holds(old, key.bytes)
  const isSame = isHeld || (components !== undefined && isRenewal(components, addresses))
  // Peers of another cluster would refuse this one from now on.
  const known = isSame ? mergeConfig({}, settings).bootstrap : []
  const bootstrap = [...new Set([...known, ...addresses])]
  const files: Change['files'] = { 'config.json': settingsText({ ...settings, network: 'private', bootstrap }) }
  if (!isHeld) files['cluster.key'] = secretText(encodeSecrets(secretsOf(key, generation)))
  if (components?.members.standing === 'forgotten') files['identity.key'] = null
  return { bootstrap, change: { files, tables: isSame ? {} : { members: [] } } }
}

/** The home forgets the cluster and what it knew and kept as a member. The next start makes a cluster of one. */
export async function leaving(home: Home): Promise<Change> {
  const { bootstrap: _, ...settings } = await readSettings(home)
  return {
    files: { 'config.json': settingsText(settings), 'cluster.key': null },
    tables: Object.fromEntries(Object.values(clusterTables).map((name) => [name, []])),
  }
}

// A damaged key holds nothing, and is what a new line is for.
function holds(kept: Uint8Array, key: Uint8Array): boolean {
  try {
    return equals(decodeSecrets(kept).current.bytes, key)
  } catch {
    return false
  }
}

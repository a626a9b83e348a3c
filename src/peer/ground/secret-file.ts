// Makes a new home directory a member of the cluster whose secret is in a file. The file has the form of an invite, and
// grants no more than an invite: members refuse a secret that has been replaced, as happens when roles are turned on.

import { createReadStream } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import * as commands from '../../advice/commands.ts'
import { sentenceOf } from '../../base/errors.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { decodeText } from '../../base/text-file.ts'
import type { Store } from '../../content/store/open.ts'
import { limits } from '../../core/limits.ts'
import { decodeInvite, type Invite, type RoleInvite } from '../../network/p2p/secrets/invite.ts'
import { encodeSecrets, type Secrets, secretsOf } from '../../network/p2p/secrets/secrets.ts'
import { type Config, mergeConfig, readSettings } from '../home/config.ts'
import { NodeError } from '../home/errors.ts'
import type { Home } from '../home/home.ts'
import { expandPath } from '../home/local-path.ts'
import { clusterTables } from '../home/tables.ts'
import { hasLeft } from '../node/departure.ts'
import { expectedRow } from '../node/expected-members.ts'

/** Undefined for a home directory that has a cluster. It creates nothing. Throws CONFIG_INVALID. */
export async function readSecretFile(home: Home, path: string, flags: Partial<Config>): Promise<Secrets | undefined> {
  if (await home.readSecret('cluster.key')) return undefined

  const config = mergeConfig(flags, await readSettings(home))
  if (config.network === 'open') throw invalid("--secret-file is for a private cluster, but 'network' is 'open'")
  if (config['cluster.expect'] === 0)
    throw invalid(
      '--secret-file needs the setting cluster.expect: set POTLUCK_SET_CLUSTER_EXPECT to more than half of the planned members',
    )

  const invite = await inviteIn(expandPath(path))
  if ('token' in invite || invite.key.kind !== 'member')
    throw invalid(
      advise`${path} has an invite for a role or a hub instead of a cluster secret; give it to '${commands.join()}'`,
    )

  return secretsOf(invite.key, invite.generation)
}

/** The caller must hold the lock of the home directory. */
export async function adoptSecret(
  { home, store }: { home: Home; store: Pick<Store, 'table' | 'pins'> },
  secrets: Secrets,
  config: Config,
): Promise<void> {
  // An interrupted join or leave may have been completed since the file was read.
  if (hasLeft(store) || (await home.readSecret('cluster.key'))) return

  // Write the number of expected members before the key. Otherwise a crash could leave a member that waits for nobody.
  const [put, value] = expectedRow(config['cluster.expect'])
  await store.table(clusterTables.members).write([{ put, value }])
  await home.writeSecret('cluster.key', encodeSecrets(secrets))
}

async function inviteIn(path: string): Promise<Invite | RoleInvite> {
  const text = await buffer(createReadStream(path, { end: limits.inviteMessageCharactersMax }))
    .then(decodeText)
    .catch((error) => {
      throw invalid(`the secret file ${path} cannot be read: ${sentenceOf(error)}`)
    })

  try {
    return decodeInvite(text)
  } catch {
    throw invalid(advise`${path} must contain one complete cluster secret, as '${commands.secret()}' prints it`)
  }
}

function invalid(sentence: Sentence): NodeError {
  return new NodeError('CONFIG_INVALID', sentence)
}

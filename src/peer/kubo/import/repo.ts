// Reads the files of a Kubo repository that its RPC does not give out: the IPNS keys, and the key of a private swarm.
import { access, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { base32 } from 'multiformats/bases/base32'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { NodeError } from '../../home/errors.ts'
import type { KuboClient } from './client.ts'
import { importLimits } from './limits.ts'

export interface KuboRepo {
  path: string
  hasSwarmKey: boolean
  /** A key in the format of `ipfs key export`. */
  readKey(name: string): Promise<Uint8Array>
}

/** Throws REQUEST_INVALID unless the directory is the repository of the node with this peer ID. */
export async function openRepo(path: string, peerId: string): Promise<KuboRepo> {
  const identity = await identityIn(path).catch((error: unknown) => {
    throw new NodeError('REQUEST_INVALID', `${path} is not a Kubo repository that can be read: ${sentenceOf(error)}`)
  })
  if (identity?.PeerID !== peerId)
    throw new NodeError('REQUEST_INVALID', `${path} is not the repository of the Kubo that answers, which is ${peerId}`)

  const readKey = async (name: string): Promise<Uint8Array> => {
    if (name === 'self') return Buffer.from(String(identity.PrivKey), 'base64')
    return await readSmallFile(join(path, 'keystore', `key_${base32.baseEncode(Buffer.from(name))}`))
  }

  return { path, hasSwarmKey: await exists(join(path, 'swarm.key')), readKey }
}

/** The repository at the path that Kubo reports, if it runs on this machine. */
export async function namedRepo(
  { kubo, peerId }: { kubo: KuboClient; peerId: string },
  options: Abortable,
): Promise<KuboRepo> {
  const { RepoPath: path } = await kubo.one('repo/stat', {}, options)
  return await openRepo(String(path), peerId)
}

async function identityIn(path: string): Promise<{ PeerID?: unknown; PrivKey?: unknown } | undefined> {
  const text = (await readSmallFile(join(path, 'config'))).toString()

  try {
    return JSON.parse(text)?.Identity
  } catch {
    // The parser's own message quotes the text, which has a secret key.
    throw new NodeError('REQUEST_INVALID', 'its file config is not JSON')
  }
}

async function readSmallFile(path: string): Promise<Buffer> {
  const stats = await stat(path)
  if (!stats.isFile() || stats.size > importLimits.answerBytesMax)
    throw new NodeError('REQUEST_INVALID', `${path} is not a small file`)

  return await readFile(path)
}

async function exists(path: string): Promise<boolean> {
  try {
    await access(path)
    return true
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return false
    throw error
  }
}

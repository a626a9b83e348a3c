// Finds out what the argument of `potluck link` names, and creates the link to it. A local path is first turned into a
// REF, through its shared folder or by adding it to the store.

import { existsSync, realpathSync } from 'node:fs'
import { basename, resolve, sep } from 'node:path'
import * as commands from '../../advice/commands.ts'
import type { LinkInfo } from '../../api/links.ts'
import type { LongOptions } from '../../api/operation.ts'
import type { Peer } from '../../api/operations.ts'
import { isWithin } from '../../content/files/write/names.ts'
import { downloadPrefix, followDirectory } from '../../content/files/write/temporary.ts'
import { untilGap } from '../../core/inconclusive.ts'
import { describeError, NodeError } from '../../peer/home/errors.ts'

type CreateOptions = NonNullable<Parameters<Peer['links']['create']>[1]>

/**
 * Creates a link to `given`, which is a REF or a local path. An argument that exists on disk is a path if it begins
 * with `/`, `./` or `../`, or if it is no valid REF.
 */
export async function linkTo(peer: Peer, given: string, options: CreateOptions): Promise<LinkInfo> {
  const isOnDisk = existsSync(given)
  const looksLikePath = /^\.{0,2}\//.test(given)
  if (isOnDisk && looksLikePath) return await linkToPath(peer, given, options)

  try {
    return await peer.links.create(given, options)
  } catch (error) {
    const mayBePath = isOnDisk && describeError(error).code.startsWith('REF_')
    if (!mayBePath) throw error
    return await linkToPath(peer, given, options)
  }
}

async function linkToPath(peer: Peer, given: string, options: CreateOptions): Promise<LinkInfo> {
  const { signal, onProgress, upload, ticket, name } = options
  const path = ticket ? realpathSync(given) : resolve(given)
  const ref = await refOfPath(peer, path, { signal, onProgress, upload, ticket })
  return await peer.links.create(ref, { ...options, name: name ?? basename(resolve(given)) })
}

/**
 * Returns a REF for a local path. Inside a shared folder it is the path in that folder, so that the link follows
 * changes. Any other path is added to the store, and the REF is its CID.
 */
async function refOfPath(
  peer: Peer,
  path: string,
  { upload, ticket, ...options }: LongOptions & Record<'upload' | 'ticket', boolean | undefined>,
): Promise<string> {
  const { signal } = options
  // An incomplete list still has every folder that is open here.
  const ignoreGap = () => {}
  const listed = untilGap(peer.folders.list({ signal }), ignoreGap)
  // Listing fails on a machine that is not a member, which has no folders.
  const folders = await Array.fromAsync(listed).catch(() => [])

  const containsPath = (root: string): boolean => `${path}${sep}`.startsWith(`${root}${sep}`)
  const folder = folders.find(({ path: root }) => root !== null && containsPath(root))
  if (folder) {
    const segments = path.slice(folder.path!.length).split(sep)
    return [folder.name, ...segments].filter((part) => part !== '').join('/')
  }
  if (upload)
    throw new NodeError('REF_NOT_FOUND', `'${path}' is not in a shared folder; '${commands.folderShare()}' makes one`)

  const isInsidePath = (root: string): boolean => isWithin(root, path)
  const innerFolder = ticket && folders.find(({ path: root }) => root !== null && isInsidePath(root))
  if (innerFolder)
    throw new NodeError(
      'REQUEST_INVALID',
      `'${path}' contains the shared folder '${innerFolder.name}', whose ignored files the link would show; link to that folder, or use '${commands.send('PATH')}'`,
    )

  // A ticket gives what `send` would.
  const ignore = [followDirectory, `${downloadPrefix}*`]
  const sendOptions = ticket && { hidden: true, ignore, preserveMode: true, preserveMtime: true }
  // No pin is needed: the link protects the content from garbage collection.
  return (await peer.add(path, { ...options, ...sendOptions, pin: false })).cid
}

// A stranger who publishes versions under one name, and helpers for the peers that follow it.
import { readdir, readFile } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { CID } from 'multiformats/cid'
import { partsOf } from '../../../../src/interfaces/library/open.ts'
import { storeOf } from '../../../interfaces/library/peers.ts'
import { homesFor, open } from '../../../network/open/homes.ts'
import { until } from '../../../twins/until.ts'

export async function withAuthor(t) {
  const homes = await homesFor(t)
  const author = await homes.start('author', open)
  const { name } = await author.ipns.create('data')
  const { addresses } = author.identity()

  const point = async (cid) => {
    await author.names.publish(cid, { key: 'data' })
    return cid
  }
  const publish = async (files) => {
    const entries = Object.entries(files).map(([path, content]) => ({ path, content }))
    return await point((await author.addAll(entries)).cid)
  }
  const openPeer = (settings = {}) => homes.start('follower', { ...open, bootstrap: addresses, ...settings })
  const member = () => homes.start('member', { 'public.bootstrap': addresses })
  const sent = async () => (await author.status()).bytesSent

  return { ...homes, author, name, point, publish, openPeer, member, sent }
}

export const depsOf = (peer) => partsOf(peer).local.rpc.deps
export const followsOf = (peer) => Array.fromAsync(peer.follows.list())
export const pinsOf = async (peer) => (await Array.fromAsync(peer.pinList(), ({ cid }) => cid)).sort()
export const isStored = (peer, cid) => storeOf(peer).has(CID.parse(cid))

/** Resolves with the peer's only follow, once that matches. */
export async function untilFollow(peer, matches) {
  await until(`the follow matches ${matches}`, async () => matches((await followsOf(peer))[0]))
  return (await followsOf(peer))[0]
}

/** The text of each file by its path, without potluck's own directory. */
export async function filesIn(top) {
  const entries = await readdir(top, { recursive: true, withFileTypes: true })
  const paths = entries
    .filter((entry) => entry.isFile())
    .map((entry) => relative(top, join(entry.parentPath, entry.name)))
  return Object.fromEntries(
    await Promise.all(paths.map(async (path) => [path, await readFile(join(top, path), 'utf8')])),
  )
}

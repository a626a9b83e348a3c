// Opens potluck as an application would, from the build, and Helia on disk, behind the few calls that both have.
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Peer } from '../../src/index.ts'

export interface Store {
  /** Adds and pins the bytes, and returns their CID. */
  add(bytes: Uint8Array): Promise<string>
  cat(cid: string): AsyncIterable<Uint8Array>
}

const build = new URL('../../dist/index.js', import.meta.url)

export function requireBuild(): void {
  if (!existsSync(build)) throw new Error("run 'npm run build' first")
}

export function installHelia(): void {
  if (existsSync(join(import.meta.dirname, 'node_modules/helia'))) return

  const flags = ['--no-package-lock', '--ignore-scripts', '--no-audit', '--no-fund']
  execFileSync('npm', ['install', '--prefix', import.meta.dirname, ...flags], { stdio: ['ignore', 2, 2] })
}

export async function openPotluck(home: string, port: number): Promise<Peer> {
  const { createPeer }: typeof import('../../src/index.ts') = await import(build.href)
  return createPeer({ home, listen: [`/ip4/127.0.0.1/tcp/${port}`], mdns: false, upnp: false, rendezvous: 'off' })
}

export function storeOf(peer: Peer): Store {
  return { add: async (bytes) => (await peer.add(bytes)).cid, cat: (cid) => peer.cat(cid) }
}

/** Helia has no network here. Its packages are named at run time, since the type check does not install them. */
export async function openHelia(home: string): Promise<Store> {
  const names = ['helia', '@helia/unixfs', 'blockstore-fs', 'datastore-level']
  const packages = Object.assign({}, ...(await Promise.all(names.map((name) => import(name)))))

  const blockstore = new packages.FsBlockstore(join(home, 'blocks'))
  const datastore = new packages.LevelDatastore(join(home, 'data'))
  await Promise.all([blockstore.open(), datastore.open()])

  const helia = packages.createHeliaLight({ blockstore, datastore })
  await helia.start()
  const files = packages.unixfs(helia)
  const cids = new Map<string, unknown>()

  const add = async (bytes: Uint8Array): Promise<string> => {
    const cid = await files.addBytes(bytes)
    await Array.fromAsync(helia.pins.add(cid))
    cids.set(String(cid), cid)
    return String(cid)
  }
  return { add, cat: (cid) => files.cat(cids.get(cid)) }
}

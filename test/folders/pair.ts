// Two real peers in one process, each with a directory for shared folders.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { after } from 'node:test'
import { createPeer } from '../../src/index.ts'
import type { LocalPeer } from '../../src/operations/local-peer.ts'
import { until } from '../twins/until.ts'

export class Member {
  peer!: LocalPeer
  readonly #directory = mkdtempSync(join(tmpdir(), 'potluck-pair-'))

  async start(name: string) {
    const local = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
    this.peer = await createPeer({ home: this.at('home'), name, ...local })
  }

  at(...path: string[]) {
    return join(this.#directory, ...path)
  }

  /** `null` deletes. */
  write(folder: string, files: Record<string, string | Uint8Array | null>) {
    for (const [name, content] of Object.entries(files)) {
      const path = this.at(folder, name)
      mkdirSync(dirname(path), { recursive: true })
      if (content === null) rmSync(path, { recursive: true })
      else writeFileSync(path, content)
    }
  }

  read(folder: string) {
    const files = readdirSync(this.at(folder), { recursive: true, withFileTypes: true }).filter((one) => one.isFile())
    const paths = files.map(({ parentPath, name }) => join(parentPath, name))
    return Object.fromEntries(paths.map((path) => [relative(this.at(folder), path), readFileSync(path, 'utf8')]))
  }

  async status(folder: string) {
    return (await Array.fromAsync(this.peer.folders.status(folder)))[0]!
  }

  history(folder: string) {
    return Array.fromAsync(this.peer.folders.versions(folder))
  }

  /** Waits until the history has a change. */
  sees(folder: string, change: string, path: string) {
    return eventually(`${path} is ${change} in ${folder}`, async () =>
      (await this.history(folder)).some((one) => one.path === path && one.change === change),
    )
  }
}

export const eventually = (what: string, holds: () => boolean | Promise<boolean>) =>
  until(what, holds, { everyMs: 100 })

export async function openPair() {
  const [anna, ben] = [new Member(), new Member()]
  await Promise.all([anna.start('Anna MacBook'), ben.start('ben')])
  after(async () => {
    for (const member of [anna, ben]) {
      await member.peer[Symbol.asyncDispose]()
      rmSync(member.at(), { recursive: true, force: true })
    }
  })
  await ben.peer.join((await anna.peer.invite()).line)
  const synced = (folder: string) =>
    eventually(`${folder} is synced`, async () => {
      const both = [await anna.status(folder), await ben.status(folder)]
      return both.every(
        ({ state, machines, cid }) => /in step|conflicts/.test(state) && machines === 2 && cid === both[0]!.cid,
      )
    })
  return { anna, ben, synced }
}

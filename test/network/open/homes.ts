// Real peers on loopback, whose home directories are opened again with other settings.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createPeer } from '../../../src/index.ts'

const loopback = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }

export const open = { network: 'open' }
export const refusal = { code: 'CONFIG_INVALID', message: /config\W+network\W+private.*--home/ }

export async function homesFor(t) {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-test-'))
  const closing = new AsyncDisposableStack()
  closing.defer(() => rm(directory, { recursive: true }))
  t.after(() => closing.disposeAsync())

  const path = (name) => join(directory, name)
  const start = async (name, settings = {}, create = createPeer) =>
    closing.use(await create({ home: path(name), ...loopback, ...settings }))

  return { path, start }
}

export const addText = async (peer, text, options = {}) => (await peer.add(Buffer.from(text), options)).cid

export async function atGateway(peer, cid) {
  const { gateway } = await peer.status()
  const headers = { 'x-forwarded-for': '203.0.113.9' }

  return (await fetch(`${gateway}/ipfs/${cid}?format=raw`, { headers, method: 'HEAD' })).status
}

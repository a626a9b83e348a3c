// A real peer on loopback with both gateways, and a directory for its user's files.
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after } from 'node:test'
import { createPeer } from '../../../../src/index.ts'

export async function openOwner(settings = {}) {
  const top = realpathSync(mkdtempSync(join(tmpdir(), 'potluck-gate-')))
  const at = (path) => join(top, path)
  const local = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false, gateway: '127.0.0.1:0' }
  const owner = await createPeer({ ...local, home: at('home'), ...settings })
  after(async () => {
    await owner.close()
    rmSync(top, { recursive: true, force: true })
  })

  function write(files) {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(at(path)), { recursive: true })
      writeFileSync(at(path), text)
    }
  }

  async function filesOf(ref) {
    const entries = await Array.fromAsync(owner.ls(ref, { recursive: true }))
    return entries.flatMap(({ name, type }) => (type === 'file' ? [name] : [])).sort()
  }

  return { owner, at, write, filesOf }
}

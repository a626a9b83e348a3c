// Helpers for the tests of private folders with real peers.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { CID } from 'multiformats/cid'
import { eventually } from '../../twins/cluster.ts'

export const refusal =
  (code, pattern = /./) =>
  (error) => {
    assert.equal(error.code, code, error.stack)
    assert.match(error.message, pattern)
    return true
  }

/** Waits until a change has arrived by itself. */
export function has(machine, path, content) {
  return eventually(`${machine.settings.name} has ${path}`, () => machine.read(path)?.equals(Buffer.from(content)))
}

/** Opens a folder, and checks that these files are there once `wait` returns. */
export async function open(machine, name, files) {
  await machine.peer.folders.open(name, machine.at(name))
  await machine.peer.wait({ folder: name })
  for (const [path, content] of Object.entries(files))
    assert.ok(machine.read(`${name}/${path}`)?.equals(Buffer.from(content)), path)
}

/** Every form in which a CID could be stored or shown. */
export function formsOf(text) {
  const { digest, bytes } = CID.parse(text).multihash
  const texts = [digest, bytes].flatMap((one) => ['hex', 'base64url'].map((form) => Buffer.from(one).toString(form)))
  return [text, ...texts, Buffer.from(digest)]
}

/** The files below a directory whose name or content has one of the secrets. */
export function leaksIn(directory, secrets) {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
  assert.ok(files.length > 0)
  return files.flatMap(({ parentPath, name }) => {
    const bytes = Buffer.concat([Buffer.from(name), readFileSync(join(parentPath, name))])
    return secrets.flatMap((secret) =>
      bytes.includes(secret) ? [`${name}: ${Buffer.from(secret).subarray(0, 60)}`] : [],
    )
  })
}

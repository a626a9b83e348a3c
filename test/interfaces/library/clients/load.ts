// Loads the packages of this directory, which `npm ci --prefix test/interfaces/library/clients` installs.
import { existsSync } from 'node:fs'

export const noClients =
  !existsSync(new URL('./node_modules', import.meta.url)) && "needs 'npm ci --prefix test/interfaces/library/clients'"

export async function loadHelia() {
  return Object.assign(
    {},
    ...(await Promise.all(['unixfs', 'dag-cbor', 'json'].map((name) => import(`@helia/${name}`)))),
  )
}

// `ui --logout`: ends every browser's login to this machine's page, and every unused link that would give one access.
// Sessions are not stored, so they are ended by changing the salt of their key. The salt is a file of its own, because
// the loss of the catalog must not bring ended sessions back.
import type { UiOptions } from '../../api/devices.ts'
import type { Random } from '../../base/random.ts'
import { Turns } from '../../base/turns.ts'
import type { Devices } from '../devices/devices.ts'
import { NodeError } from '../home/errors.ts'
import type { Home } from '../home/home.ts'
import type { PageLinks } from './page-links.ts'

interface LogoutDeps {
  home: Pick<Home, 'writeSecret'>
  page: Pick<PageLinks, 'logOut'>
  devices: Pick<Devices, 'cancelAllPairings'>
  random: Random
}

export class PageLogout {
  readonly #deps: LogoutDeps
  readonly #turns = new Turns()

  constructor(deps: LogoutDeps) {
    this.#deps = deps
  }

  /** If the salt cannot be stored, this throws, and the sessions have ended only until the next start. */
  run(): Promise<void> {
    const { home, page, devices, random } = this.#deps

    return this.#turns.run(async () => {
      const salt = random.bytes(32)
      page.logOut(salt)
      await devices.cancelAllPairings()
      await home.writeSecret('page.key', salt)
    })
  }
}

/** Throws REQUEST_INVALID if the options ask for something else too. */
export function wantsLogout({ logout, pair, cancel }: UiOptions): boolean {
  if (logout && (pair || cancel !== undefined))
    throw new NodeError('REQUEST_INVALID', 'a logout cannot be combined with pairing')

  return Boolean(logout)
}

// Keeps content that was stored in the private network from becoming public without the user's confirmation.
//
// An open peer serves every block that it can read, pinned or not. The store counts the blocks that it has ever gained
// (`additions`), and one row says up to which count they may be public. So a confirmation covers only what the store had
// at that time, and a home directory that leaves the open network returns freely unless it has gained something since.

import { option } from '../../advice/option.ts'
import { advise } from '../../base/suggestions.ts'
import type { Store } from '../../content/store/open.ts'
import { counted } from '../../core/units.ts'
import { NodeError } from '../home/errors.ts'

/** In the table `home`: a count of additions in decimal, or `unlimited`. */
const consentRow = 'public-up-to'
/** The home directory is in the open network, so whatever it gains is meant to be public. */
const unlimited = 'all'

export type ConsentStore = Pick<Store, 'table' | 'pins' | 'additions' | 'isEmpty'>

export class OpenConsent {
  readonly #store: ConsentStore
  readonly #stored: string | undefined
  readonly #limit: string | undefined

  /** A home directory whose last run was open has no row if a release before 0.8.0 ran it. */
  constructor(store: ConsentStore, { wasLastRunOpen }: { wasLastRunOpen: boolean }) {
    const bytes = store.table('home').get(consentRow)

    this.#store = store
    this.#stored = bytes && Buffer.from(bytes).toString()
    this.#limit = this.#stored ?? (wasLastRunOpen ? unlimited : undefined)
  }

  /** Throws CONFIRMATION_NEEDED if the store has private content. */
  require(): void {
    if (!this.#isMissing) return

    const { count } = this.#store.pins
    const content = count > 0 ? `its ${counted(count, 'pin')} and any unpinned content` : 'its unpinned content'
    throw new NodeError(
      'CONFIRMATION_NEEDED',
      advise`this home directory has content that was stored in private, and network 'open' would make ${content} public; confirm that with ${option('yes')}, or use another home directory for the open network`,
    )
  }

  /** Lets everything that the store has now become public. */
  async give(): Promise<void> {
    if (this.#limit !== unlimited) await this.#write(String(this.#store.additions))
  }

  async withdraw(): Promise<void> {
    if (this.#stored !== undefined) await this.#store.table('home').write([{ delete: consentRow }])
  }

  /** Notes for which network the store gains content from now on. */
  async follow(network: 'private' | 'open'): Promise<void> {
    if (network === 'open' && !this.#isMissing) await this.#write(unlimited)
    if (network === 'private' && this.#limit === unlimited) await this.#write(String(this.#store.additions))
  }

  get #isMissing(): boolean {
    const isCovered = this.#limit === unlimited || this.#limit === String(this.#store.additions)
    return !isCovered && !this.#store.isEmpty
  }

  async #write(limit: string): Promise<void> {
    if (limit !== this.#stored) await this.#store.table('home').write([{ put: consentRow, value: Buffer.from(limit) }])
  }
}

// Opens, moves and closes the listener that serves links to the local network, as the setting `links.home` changes. It
// accepts only clients with private IP addresses, because the machine may also be reachable from the internet.
import { isLocalIp } from '../../../network/p2p/ip.ts'

export interface Listening extends AsyncDisposable {
  /** `http://0.0.0.0:8103` */
  readonly address: string
}

/** Throws API_FAILED. */
export type Listen = (hostPort: string, admits: (ip: string) => boolean) => Promise<Listening>

export class HomeListener implements AsyncDisposable {
  #listen: Listen | undefined
  #current: { setting: string; listening: Listening } | undefined

  /** The listener's URL; undefined while it is closed. */
  get address(): string | undefined {
    return this.#current?.listening.address
  }

  /**
   * Supplies the function that opens the listener, and applies the setting. Before this call the setting has no effect,
   * and a peer without servers never makes it. Throws API_FAILED.
   */
  async start(listen: Listen, setting: string): Promise<void> {
    this.#listen = listen
    await this.apply(setting)
  }

  /** Applies a new setting. Calls must not overlap. On failure it restores the old listener and throws API_FAILED. */
  async apply(setting: string): Promise<void> {
    const before = this.#current?.setting ?? ''
    if (setting === before) return

    // Close the old listener first, since the new address may have the same port.
    await this.#close()
    try {
      await this.#open(setting)
    } catch (error) {
      await this.#open(before)
      throw error
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#listen = undefined
    await this.#close()
  }

  async #open(setting: string): Promise<void> {
    if (setting === '' || !this.#listen) return

    this.#current = { setting, listening: await this.#listen(setting, isLocalIp) }
    // The peer may have stopped meanwhile.
    if (!this.#listen) await this.#close()
  }

  async #close(): Promise<void> {
    const listening = this.#current?.listening
    this.#current = undefined
    await listening?.[Symbol.asyncDispose]()
  }
}

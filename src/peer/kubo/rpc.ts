// The operations behind Kubo's RPC and the Pinning Service API. Each part is loaded when it is first used.
import { type RpcDeps, requestsTable } from './deps.ts'
import type { PinRequests } from './pin-requests.ts'

export class Rpc implements AsyncDisposable {
  readonly deps: RpcDeps
  #requests: Promise<PinRequests> | undefined

  constructor(deps: RpcDeps) {
    this.deps = deps
  }

  requests(): Promise<PinRequests> {
    this.#requests ??= import('./pin-requests.ts').then(({ PinRequests }) => new PinRequests(this.deps))
    return this.#requests
  }

  /** Continues the pin requests of an earlier run, if there are any. */
  async resume(): Promise<void> {
    const [any] = this.deps.store.table(requestsTable).range({ limit: 1 })
    if (any) await this.requests()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await (await this.#requests)?.stop()
  }
}

// The interface through which the online part of a peer notifies the problem monitor, and the ports through which
// alerts are delivered. The monitor keeps running while the online part is closed and reopened.
import type { ProblemKind } from '../../api/alerts.ts'
import type { Abortable } from '../../base/abort.ts'
import type { AnswerCall } from '../../core/ports.ts'
import type { AlertFormat } from '../home/config-alerts.ts'

export const problemsProtocol = '/potluck/problems/1.0.0'

export interface Observer {
  /** The settings have changed, the online part has been opened, or something has failed or recovered. */
  wake(): void
  membersChanged(): void
  /** A folder has changed its state, paused or resumed. This may be called many times a second. */
  folderChanged(): void
  /** Answers `problemsProtocol`. */
  answer: AnswerCall
}

/** What `alerts.url` receives as JSON. It names no file, and no private folder. */
export interface Alert {
  event: 'begin' | 'end' | 'test'
  /** Identifies one occurrence of a problem. Its `begin` and `end` alerts have the same ID. */
  id: string
  kind: ProblemKind | 'joined' | 'test'
  title: string
  message: string
  /** The name of the machine that sends it. */
  from: string
  machine?: string | undefined
  folder?: string | undefined
  /** ISO 8601. */
  at: string
}

/** `unavailable`: this machine has no desktop. `unseen`: no user is at the desktop now. */
export type Delivered = 'sent' | 'unavailable' | 'unseen'

/** Delivers alerts. Errors must not contain the URL, which may include a secret. */
export interface AlertPorts {
  post(url: string, alert: Alert, options: Abortable & { format: AlertFormat }): Promise<void>
  heartbeat(url: string, options: Abortable): Promise<void>
  notify(alert: Alert, options: Abortable): Promise<Delivered>
  /**
   * The addresses of this machine except loopback and link-local ones, each with its prefix length and, where that is
   * known, the hardware address of its router: 192.168.1.7/24/02:00:5e:10:00:01.
   */
  networks(): string[]
}

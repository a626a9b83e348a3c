// A peer's methods that check its health, and whether it can stop without putting data at risk.
import type { Peer } from '../../../api/operations.ts'
import type { CheckResult } from '../../../api/peer.ts'
import type { Abortable } from '../../../base/abort.ts'
import { checkStop } from '../../health/stop-check.ts'
import { type Ready, readyState } from '../../node/ready.ts'
import type { PeerParts } from '../assembly/parts.ts'
import { checkup } from '../checkup.ts'

type Deps = Pick<
  PeerParts,
  'ports' | 'state' | 'operations' | 'monitor' | 'mounts' | 'thumbnails' | 'uploads' | 'overview'
>

export interface HealthMethods extends Pick<Peer, 'alerts' | 'stopCheck'> {
  doctor(options?: Abortable): AsyncGenerator<CheckResult>
  /** Whether a load balancer should send requests here. */
  ready(): Ready
}

export function healthMethods(deps: Deps): HealthMethods {
  const { ports, state, operations, monitor, uploads, overview } = deps
  const { config, online, needOnline, needMember } = state

  return {
    doctor: (options = {}) => doctor(deps, options),
    ready: () => readyState({ store: ports.store, online: online(), copies: config().copies }),

    alerts: {
      test: monitor.alerts.test,
      dismiss: (id, options = {}) =>
        operations.run(options, (signal) => monitor.dismiss(needOnline(), id, { signal }).then(() => ({ id }))),
    },

    stopCheck: (options = {}) =>
      operations.run(options, (signal) =>
        checkStop(
          { components: needMember(), names: needOnline().machines.names, uploads, clock: ports.clock },
          (options) => overview.report({ machine: undefined, zone: undefined, ...options }),
          signal,
        ),
      ),
  }
}

async function* doctor(deps: Deps, options: Abortable): AsyncGenerator<CheckResult> {
  const { ports, state, operations, monitor, mounts, thumbnails } = deps
  const { home, store, environment, clock, log } = ports

  yield* operations.stream(options, (signal) =>
    checkup({ home, store, clock, log, online: state.online(), config: state.config(), monitor, mounts }, { signal }),
  )
  yield await operations.run(options, (signal) => thumbnails.check({ signal }))

  const service = await environment.checkService?.()
  if (service) yield service
}

// What `doctor` and the alerts say about the configured TLS certificate. Clients refuse an expired one, so scheduled
// backups would stop.
import * as commands from '../../../advice/commands.ts'
import type { CheckResult } from '../../../api/peer.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { failedCheck, passedCheck } from '../../ground/check-results.ts'
import { readCertificate, type TlsSettings } from '../../home/certificate.ts'

/**
 * Automatic renewal happens when about a third of the validity is left, so the check assumes that renewal has failed
 * when only this fraction is left.
 */
const overdueFraction = 0.1

/** Returns undefined if no certificate is configured. */
export async function certificateCheck(settings: TlsSettings, nowMs: number): Promise<CheckResult | undefined> {
  try {
    const { x509 } = (await readCertificate(settings)) ?? {}
    return x509 && validityCheck(x509.validFromDate, x509.validToDate, nowMs)
  } catch (error) {
    return failedCheck(
      'certificate',
      sentenceOf(error),
      `correct the files, or their paths with '${commands.config()}'`,
    )
  }
}

function validityCheck(from: Date, to: Date, nowMs: number): CheckResult {
  const dayOf = (date: Date): string => date.toISOString().slice(0, 10)
  if (nowMs < from.getTime())
    return failedCheck('certificate', `tls.cert is not valid before ${dayOf(from)}`, 'check the clock of this machine')

  const leftMs = to.getTime() - nowMs
  const validMs = to.getTime() - from.getTime()
  if (leftMs > validMs * overdueFraction) return passedCheck('certificate', `tls.cert is valid until ${dayOf(to)}`)

  const verb = leftMs < 0 ? 'expired' : 'expires'
  return failedCheck(
    'certificate',
    `tls.cert ${verb} on ${dayOf(to)}`,
    'renew it; a running peer uses the new files within a minute',
  )
}

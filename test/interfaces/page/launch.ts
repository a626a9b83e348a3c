// Finds and starts the browser that POTLUCK_TEST_BROWSER selects: `chromium` (the default) or `firefox`. The program is the one
// that POTLUCK_CHROMIUM or POTLUCK_FIREFOX names, or the first on the PATH.
import assert from 'node:assert/strict'
import { accessSync, constants, existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { type Browser, chromium } from 'playwright-core'

const selected = process.env.POTLUCK_TEST_BROWSER || 'chromium'
assert.match(selected, /^(chromium|firefox)$/, 'POTLUCK_TEST_BROWSER must be chromium or firefox')
export const isFirefox = selected === 'firefox'

const variable = `POTLUCK_${selected.toUpperCase()}`
const names = isFirefox ? ['firefox-esr', 'firefox'] : ['chromium', 'chromium-browser', 'google-chrome', 'chrome']

const find = (names: string[]) =>
  [
    process.env[variable] ?? '',
    ...(process.env.PATH ?? '').split(delimiter).flatMap((folder) => names.map((name) => join(folder, name))),
  ].find(isProgram)

export const browserPath = find(names)
/** The same engine without the browser around it, which costs more than most tests of the page. */
const shellPath = find(['chromium-headless-shell'])

const firefoxDriver = new URL('firefox/node_modules/playwright-core/index.mjs', import.meta.url)

/** Why tests with a browser cannot run; false if they can. */
export const noBrowser =
  (browserPath === undefined && `no ${selected} on the PATH, and ${variable} names none`) ||
  (isFirefox && !existsSync(firefoxDriver) && "run 'npm ci --prefix test/interfaces/page/firefox' first")

/** The same for a test that needs something which Playwright can do only in Chromium. */
export const noChromium = (need: string): string | false => noBrowser || (isFirefox && `needs Chromium for ${need}`)

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return path !== ''
  } catch {
    return false
  }
}

const firefoxUserPrefs = {
  // Without DNS and proxies, no service of Firefox can reach its server.
  'network.dns.disabled': true,
  'network.dns.localDomains': 'nas.test',
  'network.trr.mode': 5,
  'network.proxy.type': 0,
  'network.captive-portal-service.enabled': false,
  'network.connectivity-service.enabled': false,
  'app.normandy.enabled': false,
  'app.update.disabledForTesting': true,
  'datareporting.healthreport.uploadEnabled': false,
  'datareporting.policy.dataSubmissionEnabled': false,
  'datareporting.usage.uploadEnabled': false,
  'dom.push.connection.enabled': false,
  'extensions.update.enabled': false,
  'media.gmp-manager.updateEnabled': false,
  // The panel of downloads takes the focus, which the driver's clicks do not give back. Space then activates no button.
  'browser.download.alwaysOpenPanel': false,
  'browser.download.panel.shown': true,
  // Spare processes and tabs only cost time here.
  'dom.ipc.processPrelaunch.enabled': false,
  'browser.newtab.preload': false,
}

export async function launchBrowser(timeout: number): Promise<Browser> {
  const common = { executablePath: browserPath!, timeout }
  // This channel drives an unpatched Firefox over WebDriver BiDi.
  if (isFirefox)
    return (await import(firefoxDriver.href)).firefox.launch({ ...common, channel: 'moz-firefox', firefoxUserPrefs })
  // Tests of proxies need host names, which must not leave this machine.
  const args = ['--no-sandbox', '--no-proxy-server', '--host-resolver-rules=MAP *.test 127.0.0.1']
  return chromium.launch({ ...common, executablePath: shellPath ?? browserPath, args })
}

// Short steps for tests that click through many screens.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { findingsOf } from './browser.ts'

/** `check` runs axe. It also saves a picture if POTLUCK_SCREENSHOTS names a directory. */
export function driverOf(page: Page, story: string) {
  return {
    press: (name: string | RegExp) => page.getByRole('button', { name }).first().click(),
    sees: (text: string | RegExp) => page.getByText(text).first().waitFor(),
    async check(screen: string): Promise<void> {
      const directory = process.env.POTLUCK_SCREENSHOTS
      if (directory) await page.screenshot({ path: join(directory, `${story}-${screen}.png`) })
      assert.deepEqual(await findingsOf(page), [], screen)
    },
  }
}

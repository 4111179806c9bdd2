// Prints failures and totals in the format of Rust's test runner, which `cargo xtask test` reads.
import type { FullResult, Reporter, TestCase, TestResult } from '@playwright/test/reporter';

export default class Summary implements Reporter {
  #counts = { passed: 0, failed: 0, skipped: 0 };

  onTestEnd(test: TestCase, { status }: TestResult) {
    const outcome = status === 'passed' || status === 'skipped' ? status : 'failed';
    this.#counts[outcome] += 1;
    if (outcome === 'failed') console.log(`---- ${test.title} stdout ----`);
  }

  onEnd({ status }: FullResult) {
    const { passed, failed, skipped } = this.#counts;
    const verdict = status === 'passed' ? 'ok' : 'FAILED';
    console.log(`test result: ${verdict}. ${passed} passed; ${failed} failed; ${skipped} ignored;`);
  }
}

/**
 * Real nodes for the tests of applications, and of Aitta itself. Start at {@link io.aitta.testkit.AittaExtension};
 * docs/building/testing.md has examples.
 */
package io.aitta.testkit;

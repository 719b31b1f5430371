import { checkSharedForms, forms } from "../../../../support/examples/shared_forms.ts";
import { TestReplica } from "../../../../support/replica.ts";

for (const [name, form] of Object.entries(forms)) {
  Deno.test(`addEffects() names the members and messages for other datacenters (${name})`, async () => {
    using primary = new TestReplica();
    using follower = new TestReplica();
    primary.effects.logsAbsent = true;
    await checkSharedForms(primary, follower, form);
  });
}

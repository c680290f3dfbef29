import { db } from "@/db";
import { orders } from "@/db/schema";

await db
  .insert(orders)
  .values([
    { id: 1001, item: "Ceramic teapot", cents: 4200 },
    { id: 1002, item: "Linen apron", cents: 2900 },
    { id: 1003, item: "Burr coffee grinder", cents: 11800 },
    { id: 1004, item: "Cast iron skillet", cents: 5400 },
  ])
  .onConflictDoNothing();

import type { Metadata } from "next";
import Link from "next/link";
import type { ReactNode } from "react";
import "./style.css";

export const metadata: Metadata = { title: "Support desk" };

export default function Layout({ children }: { children: ReactNode }) {
  return (
    <html lang="en">
      <body>
        <header>
          <Link href="/">Support desk</Link>
          <span>Next.js, Drizzle and FlowFabric</span>
        </header>
        <main>{children}</main>
      </body>
    </html>
  );
}

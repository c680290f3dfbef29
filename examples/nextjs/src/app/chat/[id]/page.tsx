import { notFound } from "next/navigation";
import { OrderList } from "@/app/order-list";
import { loadChat } from "@/db/chats";
import { Chat } from "./chat";

export default async function ChatPage({ params }: PageProps<"/chat/[id]">) {
  const { order, messages } = (await loadChat((await params).id)) ?? notFound();
  return (
    <>
      <section className="card">
        <h1>Chat about order {order.id}</h1>
        <Chat id={String(order.id)} savedMessages={messages} />
      </section>
      <aside>
        <OrderList title="Order" orders={[order]} />
      </aside>
    </>
  );
}

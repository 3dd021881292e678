package upstream;

import java.lang.reflect.Modifier;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import javassist.util.proxy.MethodFilter;
import javassist.util.proxy.Proxy;
import javassist.util.proxy.ProxyFactory;
import org.objenesis.ObjenesisStd;
import scala.jdk.javaapi.CollectionConverters;
import scala.jdk.javaapi.OptionConverters;

/** Makes instances of Kafka's server classes without running their constructors, and answers their calls. */
final class Proxies {
    /** One instance, so that Javassist can reuse its generated classes. */
    private static final MethodFilter NOT_OF_OBJECT = method -> method.getDeclaringClass() != Object.class;

    interface Handler {
        Object answer(String method, Class<?> returnType, Object[] args) throws Exception;
    }

    private Proxies() { }

    static <T> T of(Class<T> type, Handler handler) {
        if (Modifier.isFinal(type.getModifiers())) {
            throw Observations.jvmOnly(type.getSimpleName());
        }
        ProxyFactory factory = new ProxyFactory();
        if (type.isInterface()) {
            factory.setInterfaces(new Class<?>[] {type});
        } else {
            factory.setSuperclass(type);
        }
        factory.setFilter(NOT_OF_OBJECT);
        Proxy proxy = (Proxy) new ObjenesisStd().newInstance(factory.createClass());
        proxy.setHandler((self, method, original, args) -> {
            if (method.getName().equals("toString")) {
                return type.getSimpleName();
            }
            if (method.getName().contains("$default$")) { // a default argument of a Scala method
                return original.invoke(self, args);
            }
            return convert(handler.answer(method.getName(), method.getReturnType(), args), method.getReturnType());
        });
        return type.cast(proxy);
    }

    /** A method can return a Scala type in one Kafka release, and a Java type in the next. */
    static Object convert(Object value, Class<?> type) {
        if (value instanceof Optional<?> optional && type == scala.Option.class) {
            return OptionConverters.toScala(optional);
        }
        if (value instanceof Collection<?> values && type.getName().startsWith("scala.")) {
            var list = CollectionConverters.asScala(List.copyOf(values));
            return type.getSimpleName().equals("Set") ? list.toSet() : list.toSeq();
        }
        return value;
    }
}
